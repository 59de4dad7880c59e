import Conclave
import ConclaveRaftLog
import RaftCore
import RaftTestSupport

@testable import ConclaveRaft

extension TestCluster<CountingMachine> {
    /// Servers on a network in memory.
    ///
    /// - Parameter electsOften: uses an election timeout of 75 ms, which a busy machine can exceed at any time.
    convenience init(
        _ count: Int,
        starting started: Int? = nil,
        isNew: Bool? = nil,
        electsOften: Bool = false,
        requestTimeout: Duration = .seconds(20),
        clocks: [NodeID: any TimeSource] = [:],
        memoryLimits: [NodeID: MemoryLimit] = [:],
        _ change: (inout ConsensusOptions) -> Void = { _ in }
    ) throws {
        var options = ConsensusOptions()
        options.tick = .milliseconds(5)
        options.requestTimeout = requestTimeout
        if !electsOften { options.timing.electionTicks = 150..<250 }
        change(&options)
        try self.init(
            founders: count,
            starting: started,
            links: .memory,
            clocks: clocks,
            program: { Program(CountingMachine()) },
            configure: { [options] configuration in
                configuration.options = options
                if let limit = memoryLimits[configuration.id] { configuration.options.memoryLimit = limit }
                if let isNew { configuration.isNewCluster = isNew }
                configuration.refusesUnconfirmedFounder = false
            }
        )
    }

    /// Servers on TCP. Returns when they have a leader.
    static func overTCP(_ count: Int) async throws -> TestCluster {
        let cluster = try TestCluster(
            founders: count,
            links: .tcp,
            program: { Program(CountingMachine()) },
            // Slow enough that no leader is deposed on a busy machine.
            configure: { $0.options.tick = .milliseconds(40) }
        )
        _ = await cluster.leader()
        return cluster
    }

    // MARK: Disks

    /// Flips a bit of a stopped server's log, in the payload with these bytes. The entry must be before the last batch.
    func damage(_ id: NodeID, at command: [UInt8]) {
        guard let disk = disks[id], let names = try? disk.list() else { return }
        for name in names where name.hasPrefix("segment-") {
            guard let found = disk.contents(of: name)?.firstRange(of: command) else { continue }
            return disk.flipBit(of: name, byte: found.lowerBound, bit: 3)
        }
        preconditionFailure("\(id) has no such command")
    }

    /// Removes the end of a stopped server's log, starting at the batch with these bytes, as a drive does that lied
    /// about its syncs. With `keepsMark`, the server notices that by itself.
    func forget(_ id: NodeID, from command: [UInt8], keepsMark: Bool = false) {
        guard let disk = disks[id], let names = try? disk.list() else { return }
        for name in names where !keepsMark && WriteAheadLog.isEndMark(name) { try? disk.remove(name) }
        for name in names where name.hasPrefix("segment-") {
            guard let found = disk.contents(of: name)?.firstRange(of: command) else { continue }
            let lost = disk.batches(of: name).filter { $0.upperBound > found.lowerBound }
            return disk.erase(name, lost[0].lowerBound..<lost[lost.count - 1].upperBound)
        }
        preconditionFailure("\(id) has no such command")
    }

    /// The number of commands that a server would have after a power failure. It may have applied more.
    func durableCommands(of id: NodeID) throws -> Int { try durableLog(of: id).entries.count { $0.kind == .command } }

    func storedTerm(of id: NodeID) throws -> Term { try durableLog(of: id).hardState.term }

    private func durableLog(of id: NodeID) throws -> Recovered {
        guard let disk = disks[id]?.copy() else { preconditionFailure("no server \(id)") }
        disk.crash { _ in false }
        return try openLog(of: id, on: disk).recovered
    }

    /// Stores a term on the disk of a stopped server.
    func store(_ term: Term, on id: NodeID) throws {
        guard let disk = disks[id] else { preconditionFailure("no server \(id)") }
        let (log, _) = try openLog(of: id, on: disk)
        try log.append(hardState: RaftHardState(term: term))
        try log.sync()
        log.close()
    }

    // MARK: Requests

    func propose(_ number: UInt8, on id: NodeID) async -> Result<Int, RaftError> {
        await propose([number], on: id)
    }

    func propose(_ command: [UInt8], on id: NodeID) async -> Result<Int, RaftError> {
        let server = server(id)
        return await withCheckedContinuation { continuation in
            server.propose(command, CommandCompletion<CountingMachine> { continuation.resume(returning: $0) })
        }
    }

    func propose(_ label: SessionCommand, _ number: UInt8, on id: NodeID) async -> Result<Int, RaftError> {
        let server = server(id)
        return await withCheckedContinuation { continuation in
            server.propose(
                label,
                [number],
                CommandCompletion<CountingMachine> { continuation.resume(returning: $0) }
            )
        }
    }

    /// Registers a session. Tries one server after another until this is successful.
    func registerSession() async -> SessionID {
        var tries = 0
        while true {
            let server = server(ids[tries % ids.count])
            let result = await withCheckedContinuation { continuation in
                server.registerSession(SessionCompletion { continuation.resume(returning: $0) })
            }
            if case .success(let session) = result { return session }
            tries += 1
            await Task.yield()
        }
    }

    func read(_ number: UInt8, on id: NodeID) async -> Result<Int, RaftError> {
        let server = server(id)
        return await withCheckedContinuation { continuation in
            server.read(QueryCompletion(number) { continuation.resume(returning: $0) })
        }
    }

    /// Repeats a command while it was certainly not applied.
    func insist(_ attempt: @Sendable () async -> Result<Int, RaftError>) async -> Result<Int, RaftError> {
        while true {
            let result = await attempt()
            guard result == .failure(.noLeader) else { return result }
            await Task.yield()
        }
    }

    /// Repeats a request until it is successful.
    func count(_ number: UInt8, on id: NodeID) async -> Int {
        while true {
            switch await propose(number, on: id) {
            case .success(let count): return count
            case .failure(let error):
                precondition(error.isDefinitelyNotDone, "the outcome is not known: \(error)")
                await Task.yield()
            }
        }
    }

    /// Repeats a read until it is successful.
    func awaitRead(_ number: UInt8, on id: NodeID) async -> Int {
        while true {
            if case .success(let count) = await read(number, on: id) { return count }
            await Task.yield()
        }
    }

    func administrate(_ command: AdminCommand, on id: NodeID) async -> AdminError? {
        let server = server(id)
        return await withCheckedContinuation { continuation in
            server.administrate(
                command,
                AdminCompletion { result in
                    switch result {
                    case .success: continuation.resume(returning: nil)
                    case .failure(let error): continuation.resume(returning: error)
                    }
                }
            )
        }
    }

    /// Repeats a request while it is refused temporarily, as an operator would. After an unknown outcome, a refusal
    /// because nothing is left to do counts as success.
    func insist(_ command: AdminCommand, on id: NodeID) async -> AdminError? {
        var mayBeDone = false
        while true {
            let error = await administrate(command, on: id)
            switch error {
            case .request(.unknown): mayBeDone = true
            case .refused(.alreadyMember), .refused(.alreadyVoter), .refused(.alreadyLearner), .refused(.unknownServer),
                .refused(.alreadyLeader):
                return mayBeDone ? nil : error
            case .refused(.notLeader), .refused(.notCaughtUp), .refused(.changeInProgress), .refused(.transferring),
                .request(.notDone):
                await Task.yield()
            default: return error
            }
        }
    }
}
