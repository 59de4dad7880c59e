import ConclaveNet
import ConclaveRaft
import ConclaveRaftLog
import ConclaveTestSupport
import Foundation
import RaftCore
import Testing

@testable import ConclaveCommand
@testable import ConclaveLauncher
@testable import ConclaveProgram
@testable import ConclaveStoreNode

@Suite("The cluster's directory", .admitted(.realTime))
struct ClusterDirectoryTests {
    /// Runs the body with the path of a directory that does not exist yet.
    private func withFreshPath(_ body: (String) throws -> Void) rethrows {
        let temporary = TemporaryDirectory()
        try body(temporary.path)
    }

    private func failure(_ path: String, nodes: Int = 3) -> CommandFailure? {
        do throws(CommandFailure) {
            _ = try ClusterDirectory(path: path, nodes: nodes)
            return nil
        } catch {
            return error
        }
    }

    @Test("a cluster's new directory is private, and stays locked without its lock file")
    func launcherDirectory() throws {
        let files = FileManager.default
        let temporary = TemporaryDirectory()
        let path = temporary.path + "/"
        let directory = try ClusterDirectory(path: path, nodes: 3)
        defer { withExtendedLifetime(directory) {} }
        for (name, mode) in ["": 0o700, "lock": 0o600, "cluster.json": 0o600] {
            #expect(try files.attributesOfItem(atPath: path + name)[.posixPermissions] as? Int == mode)
        }
        try files.removeItem(atPath: path + "lock")
        #expect(throws: CommandFailure.self) { try ClusterDirectory(path: path, nodes: 3) }
    }

    @Test("a new pid file is private only in a private directory", arguments: [(0o700, 0o600), (0o755, 0o644)])
    func pidFile(directoryMode: Int, fileMode: Int) throws {
        let files = FileManager.default
        let temporary = TemporaryDirectory()
        let path = temporary.path
        func mode(_ path: String) throws -> Int {
            try files.attributesOfItem(atPath: path)[.posixPermissions] as? Int ?? 0
        }
        try makeDirectory(path, option: "--data")
        let allowedByUmask = try mode(path)
        try files.setAttributes([.posixPermissions: directoryMode], ofItemAtPath: path)
        try replaceFile(directory: path, name: "pid", temporaryName: "pid.new", content: [], durably: false)
        #expect(try mode(path + "/pid") == fileMode & allowedByUmask)
    }

    @Test("a new directory gets an identity and keeps it")
    func keepsIdentity() throws {
        try withFreshPath { path in
            let first = try ClusterDirectory(path: path + "/deep", nodes: 3).clusterID
            #expect(try ClusterDirectory(path: path + "/deep", nodes: 3).clusterID == first)
            #expect(try ClusterDirectory(path: path + "/other", nodes: 3).clusterID != first)
        }
    }

    @Test("servers found a new cluster until it has had a leader, and not after a loss")
    func founding() throws {
        try withFreshPath { path in
            func store(_ id: Int) throws {
                try FileManager.default.createDirectory(atPath: "\(path)/node-\(id)", withIntermediateDirectories: true)
                try Data().write(to: URL(filePath: "\(path)/node-\(id)/IDENTITY"))
            }
            #expect(try ClusterDirectory(path: path, nodes: 3).isNewCluster)
            #expect(try ClusterDirectory(path: path, nodes: 3).isNewCluster)
            try store(1)
            let interrupted = try ClusterDirectory(path: path, nodes: 3)
            #expect(!interrupted.isNewCluster && interrupted.serversWithoutData.isEmpty)
            try interrupted.recordFounding()
        }
        try withFreshPath { path in
            try ClusterDirectory(path: path, nodes: 3).recordFounding()
            try FileManager.default.createDirectory(atPath: "\(path)/node-2", withIntermediateDirectories: true)
            try Data().write(to: URL(filePath: "\(path)/node-2/IDENTITY"))
            let directory = try ClusterDirectory(path: path, nodes: 3)
            #expect(!directory.isNewCluster && directory.serversWithoutData == [1, 3])
        }
        try withFreshPath { path in
            try ClusterDirectory(path: path, nodes: 3).recordFounding()
            #expect(failure(path)?.code == .dataError)
            #expect(failure(path)?.message.contains("that of all its servers is gone") == true)
        }
    }

    @Test("a server that lost its data and waits to be added still has none after a restart")
    func waitsToBeAdded() throws {
        try withFreshPath { path in
            let cluster = try {
                let directory = try ClusterDirectory(path: path, nodes: 3)
                try directory.recordFounding()
                return directory.clusterID
            }()
            for id in 1...3 as ClosedRange<UInt64> {
                let disk = try PosixDisk(directory: "\(path)/node-\(id)", createIfMissing: true)
                let (log, _) = try WriteAheadLog.openServer(NodeID(id), of: cluster, on: disk)
                defer { log.close() }
                guard id != 2 else { continue }
                try log.append(hardState: RaftHardState(term: Term(1)))
                try log.sync()
            }
            #expect(try ClusterDirectory(path: path, nodes: 3).serversWithoutData == [2])
        }
    }

    @Test("only one launcher can use a directory")
    func isLocked() throws {
        try withFreshPath { path in
            let holder = try ClusterDirectory(path: path, nodes: 3)
            let refusal = failure(path)
            #expect(refusal?.code == .unavailable)
            #expect(refusal?.message.contains("another 'conclave cluster' is running") == true)
            withExtendedLifetime(holder) {}
        }
    }

    @Test("another number of servers is refused, and the error has the right one")
    func otherSize() throws {
        try withFreshPath { path in
            _ = try ClusterDirectory(path: path, nodes: 3)
            let refusal = failure(path, nodes: 5)
            #expect(refusal?.code == .dataError)
            #expect(refusal?.message.contains("--nodes 3") == true)
        }
    }

    @Test("a directory with other files is refused and not changed")
    func stranger() throws {
        try withFreshPath { path in
            try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
            try Data("mine".utf8).write(to: URL(filePath: path + "/thesis.txt"))
            let refusal = failure(path)
            #expect(refusal?.code == .dataError)
            #expect(refusal?.message.contains("'thesis.txt'") == true)
            #expect(try FileManager.default.contentsOfDirectory(atPath: path) == ["thesis.txt"])
        }
    }

    @Test("empty server directories, such as mount points, are allowed")
    func mountPoints() throws {
        try withFreshPath { path in
            for name in ["node-1", "node-2/lost+found"] {
                try FileManager.default.createDirectory(atPath: "\(path)/\(name)", withIntermediateDirectories: true)
            }
            for name in [".gitkeep", "node-1/.gitkeep"] { try Data().write(to: URL(filePath: "\(path)/\(name)")) }
            #expect(failure(path) == nil)
        }
    }

    @Test("a file instead of a directory is refused")
    func file() throws {
        try withFreshPath { path in
            try Data().write(to: URL(filePath: path))
            #expect(failure(path)?.code == .ioError)
        }
    }

    @Test("files of an attempt that failed before the manifest was written are ignored")
    func halfMade() throws {
        try withFreshPath { path in
            try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
            try Data("{\"clus".utf8).write(to: URL(filePath: path + "/cluster.json.new"))
            try Data().write(to: URL(filePath: path + "/lock"))
            #expect(failure(path) == nil)
        }
    }

    /// Creates the directories of three servers, with data in the given ones.
    private func makeServers(_ path: String, with data: [UInt64: ClusterID]) throws {
        for id in 1...3 as ClosedRange<UInt64> {
            let disk = try PosixDisk(directory: "\(path)/node-\(id)", createIfMissing: true)
            guard let cluster = data[id] else { continue }
            _ = try WriteAheadLog.openServer(NodeID(id), of: cluster, on: disk)
        }
    }

    private func write(_ content: String?, _ path: String) throws {
        let file = URL(filePath: path + "/cluster.json")
        try? FileManager.default.removeItem(at: file)
        if let content { try Data(content.utf8).write(to: file) }
    }

    private static let otherCluster =
        #"{"clusterID":"00000000000000000000000000000009","created":"","formatVersion":1,"nodes":3}"#

    @Test(
        "a manifest that is missing, damaged or wrong is rebuilt from the data",
        arguments: [nil, "", "\0\0\0", "{\"clus", "[]", #"{"clusterID":"zz","formatVersion":1}"#, otherCluster]
    )
    func recoversManifest(content: String?) throws {
        try withFreshPath { path in
            let cluster = try ClusterDirectory(path: path, nodes: 3).clusterID
            // The third server was wiped, so its directory is empty.
            try makeServers(path, with: [1: cluster, 2: cluster])
            try write(content, path)
            #expect(failure(path, nodes: 5)?.message.contains("--nodes 3") == true)
            #expect(failure(path, nodes: 1)?.message.contains("--nodes 3") == true)
            let recovered = try ClusterDirectory(path: path, nodes: 3)
            #expect(recovered.clusterID == cluster && recovered.notice?.contains("rebuilt") == true)
        }
        try withFreshPath { path in
            let cluster = try ClusterDirectory(path: path, nodes: 3).clusterID
            try makeServers(path, with: [1: cluster])
            #expect(try ClusterDirectory(path: path, nodes: 3).notice == nil)
        }
    }

    @Test("data of several clusters or damaged data needs a manifest")
    func undecided() throws {
        try withFreshPath { path in
            try makeServers(path, with: [1: ClusterID(high: 1, low: 1), 2: ClusterID(high: 2, low: 2)])
            #expect(failure(path)?.message.contains("several clusters") == true)
        }
        try withFreshPath { path in
            try makeServers(path, with: [1: ClusterID(high: 1, low: 1)])
            let server = URL(filePath: path + "/node-1")
            for file in try FileManager.default.contentsOfDirectory(at: server, includingPropertiesForKeys: nil) {
                try Data("rubbish".utf8).write(to: file)
            }
            #expect(failure(path)?.message.contains("no server's data can be read") == true)
        }
    }

    @Test("a damaged manifest without data is replaced only if it is empty")
    func manifestWithoutData() throws {
        for (content, isKept) in [("", false), ("\0\0", false), ("{\"mine\": 1}", true)] {
            try withFreshPath { path in
                _ = try ClusterDirectory(path: path, nodes: 3)
                try write(content, path)
                #expect((failure(path)?.code == .dataError) == isKept)
            }
        }
    }

    @Test("a manifest with a later format is refused")
    func laterManifest() throws {
        try withFreshPath { path in
            let cluster = try ClusterDirectory(path: path, nodes: 3).clusterID
            try makeServers(path, with: [1: cluster, 2: cluster, 3: cluster])
            try write(#"{"formatVersion":99,"name":"x"}"#, path)
            #expect(failure(path)?.message.contains("format version 99") == true)
        }
    }

    @Test("the error for a port in use says how to choose others")
    func takenPort() throws {
        let listener = try Socket.listen(on: .loopback(port: 0))
        defer { listener.shutdown() }
        let port = try #require(listener.localAddress?.port)
        #expect(!PortCheck.isFree(port) && PortCheck.acceptsConnections(port, on: .loopback(port: 0)))
        var plan = ClusterPlan(ClusterOptions(nodes: 1), clusterID: .unnamed)
        plan.servers[0].clientPort = port
        let refusal = #expect(throws: CommandFailure.self) { try PortCheck.requireFree(plan) }
        #expect(refusal?.code == .unavailable)
        #expect(refusal?.message.contains("\(port)") == true)
        #expect(refusal?.message.contains("--port PORT") == true)
    }
}
