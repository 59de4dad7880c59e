import ConclaveKeyValue
import ConclaveRaft
import ConclaveRaftLog
import ConclaveTestSupport
import Foundation
import RaftCore
import Testing

@testable import ConclaveCommand
@testable import ConclaveLauncher
@testable import ConclaveProgram

@Suite("Recovering a cluster", .admitted(.realTime)) struct RecoverTests {
    private struct Crash: Error {}

    /// Makes the directory of a cluster of three servers, of which the third one has data.
    private func makeCluster(_ path: String) throws -> ClusterID {
        let directory = try ClusterDirectory(path: path, nodes: 3)
        try directory.recordFounding()
        let disk = try PosixDisk(directory: "\(path)/node-3", createIfMissing: true)
        let (log, _) = try WriteAheadLog.openServer(NodeID(3), of: directory.clusterID, on: disk)
        defer { log.close() }
        let members = Configuration(voters: [NodeID(1), NodeID(2), NodeID(3)])
        try log.append(hardState: RaftHardState(term: Term(1)))
        try log.append(entries: [
            LogEntry(term: Term(1), index: LogIndex(1), kind: .noop, payload: []),
            LogEntry(term: Term(1), index: LogIndex(2), kind: .configuration, payload: members.encoded()),
        ])
        try log.sync()
        return directory.clusterID
    }

    @Test("recovery follows a link into or out of a launcher's directory", arguments: [false, true])
    func link(leadsOut: Bool) async throws {
        let files = FileManager.default
        let temporary = TemporaryDirectory()
        let path = temporary.path
        let old = try makeCluster("\(path)/data")
        let link = leadsOut ? "\(path)/data/node-3" : "\(path)/other"
        let target = leadsOut ? "\(path)/other" : "\(path)/data/node-3"
        if leadsOut { try files.moveItem(atPath: link, toPath: target) }
        try files.createSymbolicLink(atPath: link, withDestinationPath: target)
        try files.createDirectory(atPath: "\(target).new", withIntermediateDirectories: false)
        let options = RecoverOptions(dataDirectory: link, isConfirmed: true)
        _ = try await recoverCluster(options, ask: { _ in false }, write: { _ in })
        let directory = try ClusterDirectory(path: "\(path)/data", nodes: 3)
        #expect(directory.clusterID != old && directory.notice == nil)
        #expect(try files.destinationOfSymbolicLink(atPath: link) == target)
        #expect(files.fileExists(atPath: "\(target).old/IDENTITY"))
        #expect(files.fileExists(atPath: "\(target).new"), "the operator's own copy stays")
        try makeServer(2, entries: 2, at: "\(path)/a/node-2")
        try makeServer(3, entries: 2, at: "\(path)/b/node-3")
        try files.createSymbolicLink(atPath: "\(path)/a/node-3", withDestinationPath: "../b/node-3")
        #expect(refusal(OtherServers(of: "\(path)/a/node-3")).contains("majority"))
    }

    @Test("the old directory of a replaced server is no part of a majority", arguments: [false, true])
    func replacedNeighbour(isReplaced: Bool) throws {
        let temporary = try TemporaryDirectory.created()
        let path = temporary.path
        let ids = (1...3).map { NodeID($0) }
        var history = [Configuration(voters: ids)]
        for (id, name) in zip(ids[1...], ["node-2.damaged", "node-3"]) {
            let disk = try PosixDisk(directory: "\(path)/\(name)", createIfMissing: true)
            let (log, _) = try WriteAheadLog.openServer(id, of: ClusterID(high: 0, low: 0), on: disk)
            let entries = zip(UInt64(1)..., history).map {
                LogEntry(term: Term(1), index: LogIndex($0), kind: .configuration, payload: $1.encoded())
            }
            try log.append(hardState: RaftHardState(term: Term(1)), entries: entries)
            try log.sync()
            log.close()
            let incarnation = try #require(try WriteAheadLog.identity(on: disk)).incarnation
            let record = MemberRecord(id, incarnation: isReplaced ? ~incarnation : incarnation)
            history.append(Configuration(voters: ids, records: [record]))
        }
        let others = OtherServers(of: "\(path)/node-3")
        #expect(others.neighbours.isEmpty == isReplaced)
        #expect(((try? others.refuseNeedlessLoss()) != nil) == isReplaced)
        let old = OtherServers(of: "\(path)/node-2.damaged")
        let refusal = #expect(throws: CommandFailure.self) { try old.refuseNeedlessLoss() }
        #expect(refusal?.message.contains(isReplaced ? "another log is newer" : "majority") == true)
    }

    /// The directory of a server whose log has `count` entries. The third replaces the incarnation 2 of server 2 by 20.
    private func makeServer(
        _ id: UInt64,
        incarnation: UInt64? = nil,
        entries count: UInt64,
        term: Term = Term(1),
        at path: String
    ) throws {
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        let (log, _) = try WriteAheadLog.open(
            disk: PosixDisk(directory: path, createIfMissing: false),
            identity: LogIdentity(
                cluster: ClusterID(high: 0, low: 0),
                node: NodeID(id),
                incarnation: incarnation ?? id
            ),
            ifMissing: .create,
            options: RaftStorage.memory().logOptions
        )
        defer { log.markEndAndClose() }
        let entries = (1...count).map { index in
            let records = zip(UInt64(1)..., [1, index < 3 ? 2 : 20, 3]).map {
                MemberRecord(NodeID($0), incarnation: $1)
            }
            let members = Configuration(voters: records.map(\.id), records: records)
            return LogEntry(term: term, index: LogIndex(index), kind: .configuration, payload: members.encoded())
        }
        try log.append(hardState: RaftHardState(term: term), entries: entries)
        try log.sync()
    }

    private func refusal(_ others: OtherServers) -> String {
        do { try others.refuseNeedlessLoss() } catch { return error.message }
        return ""
    }

    /// Adds the answer of a running server 2.
    private func refusal(of path: String, incarnation: UInt64, commit: Int64, isDamaged: Bool) -> String {
        let log = ["last_term": 1, "last_index": commit, "commit_index": commit]
        return refusal(of: path, incarnation: incarnation, log: log, isDamaged: isDamaged)
    }

    private func refusal(of path: String, incarnation: UInt64, log: [String: Int64], isDamaged: Bool) -> String {
        var fields: [String: RESPReply] = [
            "cluster_id": .bulk(text: "\(ClusterID(high: 0, low: 0))"), "node_id": .integer(2),
            "incarnation": .bulk(text: String(incarnation, radix: 16)), "standing": .bulk(text: "voter"),
        ]
        for (name, number) in log { fields[name] = .integer(number) }
        var others = OtherServers(of: path)
        let info = RESPReply.map(fields.map { .init(.bulk(text: $0.key), $0.value) })
        others.add(info, isDamaged: isDamaged, of: MemberRecord(NodeID(2), incarnation: 2))
        return refusal(others)
    }

    @Test("a running server's log is compared by its last term, and then its last index")
    func runningServer() throws {
        let temporary = TemporaryDirectory()
        let path = temporary.path
        try makeServer(3, entries: 2, term: Term(5), at: "\(path)/node-3")
        // An intact server 2 would complete a majority.
        func beside(_ log: [String: Int64]) -> String {
            refusal(of: "\(path)/node-3", incarnation: 2, log: log, isDamaged: true)
        }
        #expect(beside(["last_term": 5, "last_index": 3, "commit_index": 0]).contains("3 of term 5. Recover that"))
        #expect(beside(["last_term": 6, "last_index": 1]).contains("1 of term 6. Recover that"))
        #expect(beside(["term": 9, "last_term": 5, "last_index": 2]) == "")
        #expect(beside(["term": 9, "last_term": 4, "last_index": 9]) == "")
        let foreign: [String: Int64] = ["last_term": 6, "last_index": 1]
        #expect(refusal(of: "\(path)/node-3", incarnation: 99, log: foreign, isDamaged: false) == "")
        #expect(beside(["term": 5, "last_index": 3]).contains("Recover that"))
    }

    @Test("a directory from before a replacement counts the replacement")
    func laterReplacement() throws {
        let temporary = TemporaryDirectory()
        let path = temporary.path
        try makeServer(3, entries: 2, at: "\(path)/a/node-3")
        #expect(refusal(of: "\(path)/a/node-3", incarnation: 20, commit: 3, isDamaged: false).contains("majority"))
        #expect(refusal(of: "\(path)/a/node-3", incarnation: 9, commit: 1, isDamaged: false) == "")
        try makeServer(2, entries: 2, at: "\(path)/node-2.damaged")
        try makeServer(2, incarnation: 20, entries: 3, at: "\(path)/node-2")
        #expect(refusal(OtherServers(of: "\(path)/node-2.damaged")).contains("node-2 has entries up to 3"))
        try makeServer(3, entries: 3, at: "\(path)/node-3")
        #expect(refusal(OtherServers(of: "\(path)/node-2.damaged")).contains("majority"))
    }

    @Test("an old copy of a damaged server's directory is no part of a majority")
    func oldCopy() throws {
        let files = FileManager.default
        let temporary = TemporaryDirectory()
        let path = temporary.path
        try makeServer(3, entries: 2, at: "\(path)/node-3")
        try makeServer(2, entries: 1, at: "\(path)/monday")
        #expect(refusal(OtherServers(of: "\(path)/node-3")).contains("majority"))
        #expect(refusal(of: "\(path)/node-3", incarnation: 2, commit: 1, isDamaged: true) == "")
        try makeServer(2, entries: 2, at: "\(path)/node-2")
        for name in try files.contentsOfDirectory(atPath: "\(path)/node-2") where name.hasPrefix("segment-") {
            try files.removeItem(atPath: "\(path)/node-2/\(name)")
        }
        #expect(refusal(OtherServers(of: "\(path)/node-3")) == "")
        try makeServer(2, entries: 2, at: "\(path)/b/node-2")
        try makeServer(3, entries: 2, at: "\(path)/b/node-3")
        try makeServer(2, entries: 1, at: "\(path)/b/monday")
        for name in try files.contentsOfDirectory(atPath: "\(path)/b/monday") where name.hasPrefix("segment-") {
            try files.removeItem(atPath: "\(path)/b/monday/\(name)")
        }
        #expect(refusal(OtherServers(of: "\(path)/b/node-3")).contains("majority"), "only the copy is damaged")
    }

    @Test("recovery keeps the permissions of the data, and other files in its directory")
    func permissions() async throws {
        let files = FileManager.default
        let temporary = TemporaryDirectory()
        let path = temporary.path
        try files.createDirectory(atPath: "\(path)/lost+found", withIntermediateDirectories: true)
        _ = try makeCluster(path)
        let data = "\(path)/node-3"
        for name in try files.contentsOfDirectory(atPath: data) { chmod("\(data)/\(name)", 0o600) }
        try files.createDirectory(atPath: "\(data)/lost+found", withIntermediateDirectories: false)
        chmod(data, 0o710)
        chmod("\(path)/cluster.json", 0o640)
        let watched = [data, "\(data)/IDENTITY", "\(data)/lost+found", "\(path)/cluster.json"]
        let before = watched.map { FileOwnership(of: $0) }
        let options = RecoverOptions(dataDirectory: data, isConfirmed: true)
        _ = try await recoverCluster(options, ask: { _ in false }, write: { _ in })
        #expect(watched.map { FileOwnership(of: $0) } == before)
        #expect(FileOwnership(of: data + ".old") == before[0])
    }

    @Test(
        "the same command completes a recovery that was interrupted",
        arguments: testSize(quick: [1, 2, 7, 13, 14], full: Array(1...14))
    )
    func interrupted(step: Int) async throws {
        let temporary = TemporaryDirectory()
        let path = temporary.path
        let old = try makeCluster(path)
        let options = RecoverOptions(dataDirectory: "\(path)/node-3", isConfirmed: true)
        var steps = 0
        var text = ""
        func run(crashingAt last: Int?) async throws {
            steps = 0
            _ = try await recoverCluster(options, ask: { _ in false }, write: { text += $0 }) {
                steps += 1
                if steps == last { throw Crash() }
            }
        }
        do { try await run(crashingAt: step) } catch is Crash {
            #expect(text.isEmpty && step < 14)
            let disk = try PosixDisk(directory: options.dataDirectory, createIfMissing: false)
            if step > 1 {
                #expect(throws: LogError.incompleteRecovery(location: options.dataDirectory)) {
                    _ = try WriteAheadLog.openServer(NodeID(3), of: old, on: disk)
                }
            }
            try await run(crashingAt: nil)
        }
        #expect(text.contains("conclave add 1"))

        let directory = try ClusterDirectory(path: path, nodes: 3)
        let disk = try PosixDisk(directory: "\(path)/node-3", createIfMissing: false)
        #expect(directory.clusterID != old && directory.notice == nil && directory.serversWithoutData == [1, 2])
        #expect(try WriteAheadLog.identity(on: disk)?.cluster == directory.clusterID)
        let names = try FileManager.default.contentsOfDirectory(atPath: path).filter { $0.hasPrefix("node-") }
        #expect(names.sorted() == ["node-3", "node-3.old"])
        let kept = try PosixDisk(directory: "\(path)/node-3.old", createIfMissing: false)
        #expect(try WriteAheadLog.identity(on: kept)?.cluster == old)
    }

    @Test("recovery names the kind of the data, and refuses to guess it", arguments: [[], [1], [1, 99], [0, 1]])
    func kind(versions: [UInt8]) async throws {
        let temporary = TemporaryDirectory()
        let path = temporary.path
        let id = NodeID(1)
        let disk = try PosixDisk(directory: path, createIfMissing: true)
        let (log, _) = try WriteAheadLog.openServer(id, of: .random(), on: disk)
        var entries = [LogEntry(term: Term(1), index: LogIndex(1), kind: .noop, payload: [])]
        for version in versions {
            // A plain header, and an empty batch of this version.
            let payload = [UInt8](repeating: 0, count: 17) + [version]
            let index = LogIndex(UInt64(entries.count + 1))
            entries.append(LogEntry(term: Term(1), index: index, kind: .command, payload: payload))
        }
        try log.append(hardState: RaftHardState(term: Term(1)), entries: entries)
        try log.sync()
        log.close()
        func output(_ kind: DataKind?) async -> String {
            var text = ""
            func decline(_ question: String) -> Bool {
                text = question
                return false
            }
            let options = RecoverOptions(dataDirectory: path, kind: kind)
            do { _ = try await recoverCluster(options, ask: decline, write: { _ in }) } catch { text += "\(error)" }
            return text
        }
        let owners: [[UInt8]: String] = [[1]: "belongs to the key-value store", [0, 1]: "belongs to a program"]
        #expect(await output(nil).contains(owners[versions] ?? "--kind program"))
        #expect(await output(.program).contains("belongs to a program"))
    }
}
