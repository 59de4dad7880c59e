import ConclavePlatform
import ConclaveRaft

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif
#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

/// How much memory this process may use before the system kills it.
package struct AvailableMemory: Equatable {
    var machineBytes: Int
    /// The lowest limit from the process's control groups (containers, services) and `ulimit`. Nil without a limit.
    var limitBytes: Int?

    package static var current: AvailableMemory {
        let machine = Int(clamping: ProcessInfo.processInfo.physicalMemory)
        let groups = ControlGroups(membership: text("/proc/self/cgroup"), mounts: text("/proc/self/mountinfo"))
        let limits = groups.limitFiles.compactMap { ControlGroups.limit(text($0)) } + resourceLimits
        // A limit above the machine's memory has no effect.
        return AvailableMemory(machineBytes: machine, limitBytes: limits.min().flatMap { $0 < machine ? $0 : nil })
    }

    /// One server's memory limit, with `servers` on this machine. `isLimitShared` means that they share one limit.
    package func share(ofServers servers: Int, isLimitShared: Bool) -> Int {
        // Leaves a quarter of the memory to other programs.
        var share = machineBytes / 4 * 3 / servers
        if let limitBytes { share = min(share, isLimitShared ? limitBytes / servers : limitBytes) }
        return max(share, MemoryLimit.minimumBytes)
    }

    /// Uses one heap per worker, or only one when memory is scarce. Call this before threads start.
    ///
    /// By default, each thread gets its own heap and cannot reuse the free blocks of the others. Workers change threads
    /// over time, so each heap grows to the size of the log. That doubled a server's memory in `Scripts/mixed-load`.
    package static func limitHeaps(workers: Int, limitBytes: Int) {
        #if os(Linux)
            conclave_limit_heaps(limitBytes < 2 << 30 ? 1 : Int32(clamping: workers))
        #endif
    }

    /// What is left of `ulimit -v` and `ulimit -d`.
    private static var resourceLimits: [Int] {
        #if canImport(Glibc)
            // The fields are numbers of pages: total, resident, shared, code, unused, data.
            let pages = text("/proc/self/statm").split { $0 == " " || $0 == "\n" }.compactMap { Int($0) }
            guard pages.count > 5 else { return [] }
            let pageSize = sysconf(Int32(_SC_PAGESIZE))
            return [(RLIMIT_AS, pages[0]), (RLIMIT_DATA, pages[5])].compactMap { resource, taken in
                var limit = rlimit()
                guard getrlimit(Int32(resource.rawValue), &limit) == 0, limit.rlim_cur != .max else { return nil }
                return max(0, Int(clamping: limit.rlim_cur) - taken * pageSize)
            }
        #else
            return []
        #endif
    }

    /// Reads a whole file, or returns "" if it cannot be opened. `Data(contentsOf:)` reads only the first page of a
    /// file in /proc.
    static func text(_ path: String) -> String {
        guard let file = fopen(path, "r") else { return "" }
        defer { fclose(file) }
        var (text, chunk) = ([UInt8](), [UInt8](repeating: 0, count: 4096))
        while true {
            let count = fread(&chunk, 1, chunk.count, file)
            if count == 0 { return String(decoding: text, as: UTF8.self) }
            text += chunk[..<count]
        }
    }
}

/// The control groups that may limit this process's memory: its own and its ancestors, of versions 1 and 2.
struct ControlGroups: Equatable {
    /// The files with the limits. Some may not exist.
    private(set) var limitFiles: [String] = []

    /// - Parameters:
    /// - membership: the content of `/proc/self/cgroup`, one line per hierarchy: `number:controllers:path`.
    /// - mounts: the content of `/proc/self/mountinfo`. The fourth word of a line is the mounted directory, the fifth
    ///   the mount point. After a dash come the file system's type, source and options.
    init(membership: String, mounts: String) {
        for mount in mounts.split(separator: "\n") {
            let words = mount.split(separator: " ")
            guard let dash = words.firstIndex(of: "-"), dash >= 5, words.count > dash + 3 else { continue }
            let isUnified = words[dash + 1] == "cgroup2"
            guard isUnified || (words[dash + 1] == "cgroup" && Self.hasMemory(words[dash + 3])) else { continue }
            guard let path = Self.path(membership, isUnified: isUnified) else { continue }
            let names = isUnified ? ["memory.max", "memory.high"] : ["memory.limit_in_bytes"]
            for group in Self.groups(path, below: words[3]) {
                limitFiles += names.map { "\(words[4])\(group)/\($0)" }
            }
        }
    }

    /// Nil means no limit.
    static func limit(_ text: String) -> Int? { Int(text.filter { !$0.isWhitespace }) }

    private static func hasMemory(_ list: Substring) -> Bool { list.split(separator: ",").contains("memory") }

    private static func path(_ membership: String, isUnified: Bool) -> Substring? {
        for line in membership.split(separator: "\n") {
            let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            guard fields.count == 3 else { continue }
            if isUnified ? fields[0] == "0" && fields[1].isEmpty : hasMemory(fields[1]) { return fields[2] }
        }
        return nil
    }

    /// The paths of a group and its ancestors that are visible from a mount of `root`. For `/a/b` with root `/`:
    /// `/a/b`, `/a` and the empty path.
    private static func groups(_ path: Substring, below root: Substring) -> [Substring] {
        let root = root == "/" ? "" : root
        guard path == root || path.hasPrefix("\(root)/") else { return [""] }
        var group = path.dropFirst(root.count)
        while group.hasSuffix("/") { group.removeLast() }
        // Groups outside the process's namespace have this prefix.
        if group.hasPrefix("/..") { return [""] }
        var groups = [group]
        while let slash = group.lastIndex(of: "/") {
            group = group[..<slash]
            groups.append(group)
        }
        return groups
    }
}
