import ConclaveSystem
import ConclaveTestSupport
import Testing

@testable import Conclave

@Suite(.admitted(.alone)) struct ControlGroupsTests {
    private static let version1 = """
        30 25 0:26 / /cg rw - tmpfs tmpfs rw,mode=755
        32 30 0:29 / /cg/cpuset rw,relatime - cgroup cgroup rw,cpuset
        33 30 0:30 / /cg/cpu,cpuacct rw,relatime - cgroup cgroup rw,cpu,cpuacct
        36 30 0:33 / /cg/memory rw,relatime shared:9 - cgroup cgroup rw,memory
        37 30 0:34 / /cg/unified rw,relatime - cgroup2 cgroup2 rw
        """
    private static let version2 = "30 23 0:26 / /cg rw,nosuid - cgroup2 cgroup2 rw,nsdelegate"

    private func processors(_ membership: String, _ mounts: String, _ files: [String: String]) -> Int? {
        ControlGroups(membership: membership, mounts: mounts).processorLimit { files[$0] ?? "" }
    }

    /// The files that are read for the memory limit.
    private func memoryFiles(_ membership: String, _ mounts: String) -> [String] {
        var paths: [String] = []
        _ = ControlGroups(membership: membership, mounts: mounts).memoryLimitBytes { path in
            paths.append(path)
            return ""
        }
        return paths
    }

    @Test("a CPU quota is rounded up to whole processors")
    func rounding() {
        let table: [(text: String, processors: Int?)] = [
            ("200000 100000\n", 2), ("200001 100000\n", 3), ("150000 100000\n", 2), ("1000 100000\n", 1),
            ("200000 50000\n", 4), ("\(Int.max) 1", .max), ("\(Int.max) \(Int.max)", 1), ("max 100000\n", nil),
            ("", nil), ("100000", nil), ("0 100000", nil), ("100000 0", nil), ("-1 100000", nil), ("max 1 1", nil),
            ("99999999999999999999 1", nil),
        ]
        for row in table {
            let found = processors("0::/\n", Self.version2, ["/cg/cpu.max": row.text])
            #expect(found == row.processors, "\(row.text)")
        }
    }

    @Test("the lowest CPU quota of nested groups applies, in cgroup version 2", .proves("worker-1"))
    func nestedVersion2() {
        var files = [
            "/cg/a/cpu.max": "300000 100000\n", "/cg/a/b/cpu.max": "800000 100000\n",
            "/cg/a/b/c/cpu.max": "max 100000\n", "/cg/other/cpu.max": "100000 100000\n",
        ]
        #expect(processors("0::/a/b/c\n", Self.version2, files) == 3)
        files["/cg/a/b/c/cpu.max"] = "20000 10000\n"
        #expect(processors("0::/a/b/c\n", Self.version2, files) == 2)
        #expect(processors("0::/\n", Self.version2, files) == nil)
    }

    @Test("the lowest CPU quota of nested groups applies, in cgroup version 1", .proves("worker-1"))
    func nestedVersion1() {
        var files: [String: String] = [:]
        for (group, quota) in [("", -1), ("/a", 250_000), ("/a/b", -1), ("/x", 100_000)] {
            files["/cg/cpu,cpuacct\(group)/cpu.cfs_quota_us"] = "\(quota)\n"
            files["/cg/cpu,cpuacct\(group)/cpu.cfs_period_us"] = "100000\n"
        }
        #expect(processors("6:cpuset:/x\n5:cpu,cpuacct:/a/b\n4:memory:/x\n0::/x\n", Self.version1, files) == 3)
        #expect(processors("5:cpu,cpuacct:/\n", Self.version1, files) == nil)
    }

    @Test("escaped characters in the paths of a mount are decoded")
    func escapes() {
        let mounts = #"9 8 0:33 /a\134x2db /my\040groups ro - cgroup2 cgroup rw"#
        #expect(processors(#"0::/a\x2db/c"#, mounts, ["/my groups/c/cpu.max": "2 1"]) == 2)
    }

    @Test("a mount of another group does not set the quota")
    func otherGroup() {
        let mounts = "9 8 0:33 / /cg ro - cgroup2 cgroup rw\n10 8 0:33 /other /bound ro - cgroup2 cgroup rw"
        #expect(processors("0::/a", mounts, ["/cg/a/cpu.max": "4 1", "/bound/cpu.max": "1 1"]) == 4)
    }

    @Test("memory limits of outer groups and soft limits are found")
    func memory() {
        let old = ["/a/b", "/a", ""].flatMap {
            ["/cg/memory\($0)/memory.limit_in_bytes", "/cg/memory\($0)/memory.stat"]
        }
        #expect(memoryFiles("5:cpu:/x\n4:memory:/a/b\n", Self.version1) == old)
        let new = ["/a/b", "/a", ""].flatMap { ["/cg\($0)/memory.max", "/cg\($0)/memory.high"] }
        #expect(memoryFiles("0::/a/b\n", Self.version2) == new)
        let groups = ControlGroups(membership: "0::/a/b\n", mounts: Self.version2)
        let files = ["/cg/a/b/memory.max": "max\n", "/cg/a/memory.high": "4096\n", "/cg/memory.max": "8192\n"]
        let limit = groups.memoryLimitBytes { files[$0] ?? "" }
        #expect(limit == 4096)
        let none = groups.memoryLimitBytes { _ in "max\n" }
        #expect(none == nil)
    }

    @Test("in a container, only the mounted part of the groups is read")
    func container() {
        let mounts = "9 8 0:33 /docker/ab /cg/memory ro - cgroup cgroup rw,memory"
        for path in ["/docker/ab", "/", "/docker/abc"] {
            #expect(
                memoryFiles("4:memory:\(path)", mounts) == [
                    "/cg/memory/memory.limit_in_bytes", "/cg/memory/memory.stat",
                ]
            )
        }
        #expect(memoryFiles("0::/../x", Self.version2) == ["/cg/memory.max", "/cg/memory.high"])
        #expect(memoryFiles("", mounts).isEmpty)
        #expect(memoryFiles("4:memory:/", "nonsense - cgroup").isEmpty)
    }

    @Test("version 1 finds the memory limit of a parent outside the container's mount")
    func hiddenParent() {
        let mounts = "9 8 0:33 /pod/ab /cg ro - cgroup cgroup rw,memory"
        let files = [
            "/cg/memory.limit_in_bytes": "9223372036854771712\n",
            "/cg/memory.stat": "rss 12\nhierarchical_memory_limit 8192\nhierarchical_memsw_limit 16384\n",
        ]
        let limit = ControlGroups(membership: "4:memory:/pod/ab", mounts: mounts).memoryLimitBytes { files[$0] ?? "" }
        #expect(limit == 8192)
    }

    @Test("damaged files give no limit or a valid one")
    func garbage() {
        var random = TestRandom.seeded()
        let pieces = [" ", "\n", "-", ":", "/", "..", ",", "\\", "\\04", "0", "max", "\(Int.max)", "\u{301}", "\0"]
        func damaged(_ text: String) -> String {
            var bytes = Array(text.utf8)
            for _ in 0..<random.below(4) {
                let start = random.below(bytes.count + 1)
                let end = min(bytes.count, start + random.below(4))
                let piece = random.below(4) == 0 ? random.bytes(3) : Array(pieces[random.below(pieces.count)].utf8)
                bytes.replaceSubrange(start..<end, with: piece)
            }
            return String(decoding: bytes, as: UTF8.self)
        }
        for round in 0..<testSize(quick: 500, full: 5000) {
            let groups = ControlGroups(
                membership: damaged("5:cpu,cpuacct:/a/b\n4:memory:/a\n0::/a/b\n"),
                mounts: damaged(round % 2 == 0 ? Self.version1 : Self.version2)
            )
            let processors = groups.processorLimit { damaged($0.hasSuffix(".max") ? "150000 100000\n" : "50000\n") }
            let bytes = groups.memoryLimitBytes { _ in damaged("4096\n") }
            #expect(processors ?? 1 >= 1)
            #expect(bytes ?? 0 >= 0)
        }
    }

    @Test("the default number of workers is at most the CPU quota", .proves("worker-1"))
    func workers() {
        let groups = ControlGroups(membership: "0::/\n", mounts: Self.version2)
        let counts = ["150000 100000", "max 100000", "12800000 100000"].map { quota in
            ActorSystem.limitToQuota(allowed: 64, in: groups) { _ in quota }
        }
        #expect(counts == [2, 64, 64])
    }

    #if os(Linux)
        @Test("a long file in /proc is read to its end")
        func longFile() {
            #expect(FileSystem.text(of: "/proc/self/smaps").utf8.count > 10_000)
            #expect(FileSystem.text(of: "/no/such/file").isEmpty)
        }
    #endif
}
