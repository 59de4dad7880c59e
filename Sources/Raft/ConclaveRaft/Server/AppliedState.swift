import ConclaveRaftLog
import RaftCore

/// The state at the start or after a leader's snapshot.
struct AppliedState<Machine: StateMachine> {
    var machine: Machine
    var sessions = SessionTable()
    var configuration: Configuration
    var last = LogPosition.start
    var onResponse: ResponseObserver?

    var memoryBytes: Int { machine.memoryBytes + sessions.memoryBytes }
}

extension AppliedState {
    /// Restores a snapshot into the machine that the server was started with.
    /// - Throws: `LogError` for a damaged file, and errors of the machine.
    init(_ fresh: Machine, snapshot info: SnapshotInfo, from files: SnapshotFiles) throws {
        let reader = try files.read(info)
        let sessions = try SessionTable(decoding: try reader.sessions())
        try Machine.require(version: sessions.versionInUse)
        var machine = fresh
        try machine.restoreSnapshot { take in try reader.readState(take) }
        guard let configuration = Configuration(decoding: try reader.configuration()) else {
            throw WireError.badConfiguration
        }
        self.init(machine: machine, sessions: sessions, configuration: configuration, last: info.position)
    }
}

// MARK: - Entries

extension AppliedState {
    mutating func apply(_ entry: LogEntry, _ completion: Completion?, _ status: StatusCache) throws {
        precondition(entry.index == last.index.next, "entry \(entry.index) was to be applied after \(last.index)")
        switch entry.kind {
        case .noop: break
        case .configuration:
            guard let configuration = Configuration(decoding: entry.payload) else { throw WireError.badConfiguration }
            self.configuration = configuration
        case .command: try applyCommand(entry, completion, status)
        }
        last = LogPosition(index: entry.index, term: entry.term)
    }

    private mutating func applyCommand(_ entry: LogEntry, _ completion: Completion?, _ status: StatusCache) throws {
        let (header, commandStart) = try ProposalHeader.decode(entry.payload)
        if header.version > sessions.versionInUse {
            try Machine.require(version: header.version)
            sessions.versionInUse = header.version
            status.setVersionInUse(header.version)
        }
        let command = entry.payload[commandStart...]
        guard case .command = header.purpose else {
            return try applySession(header, command, entry.index, completion, status)
        }
        let response = try machine.apply(command, at: entry.index, wantsResponse: completion != nil)
        if let completion { succeed(completion, response, status) }
    }

    private func succeed(_ completion: Completion, _ response: Machine.Response, _ status: StatusCache) {
        // If the state shrank, publish its size now, because the client may add data right after a deletion. Growth is
        // published at the end of the batch, because the batch's entries count as unapplied until then.
        status.shrinkState(toBytes: memoryBytes)
        unsafeDowncast(completion, to: CommandCompletion<Machine>.self).succeed(response)
    }

    private mutating func applySession(
        _ header: ProposalHeader,
        _ command: ArraySlice<UInt8>,
        _ index: LogIndex,
        _ completion: Completion?,
        _ status: StatusCache
    ) throws {
        sessions.advance(to: header.stamp)
        status.setLogTime(sessions.time)
        switch header.purpose {
        case .command: preconditionFailure("a command without a session")
        case .registerSession:
            let session = sessions.register(at: index)
            if let completion { unsafeDowncast(completion, to: SessionCompletion.self).succeed(session) }
        case .keepSessionAlive(let session):
            let isAlive = sessions.keepAlive(session)
            guard let completion else { return }
            if isAlive {
                unsafeDowncast(completion, to: SessionCompletion.self).succeed(session)
            } else {
                completion.fail(.session(.unknownSession))
            }
        case .endSession(let session):
            sessions.end(session)
            if let completion { unsafeDowncast(completion, to: SessionCompletion.self).succeed(session) }
        case .sessionCommand(let label):
            let result = try applyOnce(label, command, at: index, completion)
            guard let completion else { return }
            switch result {
            case .success(let response): succeed(completion, response, status)
            case .failure(let error): completion.fail(error)
            }
        }
    }

    /// Applies a session's command, or returns the response of an earlier attempt.
    private mutating func applyOnce(
        _ label: SessionCommand,
        _ command: ArraySlice<UInt8>,
        at index: LogIndex,
        _ completion: Completion?
    ) throws -> Result<Machine.Response, RaftError> {
        switch sessions.admit(label) {
        case .answered(let answer):
            // The state does not depend on this. An error would stop every server here, also after each restart.
            return Result { try Machine.decode(response: answer) }.mapError { _ in .session(.answerForgotten) }
        case .refused(let refusal): return .failure(.session(refusal))
        case .new:
            let meter = completion?.meter
            let response = try meter.measure { try machine.apply(command, at: index, wantsResponse: true) }
            let encoded = Machine.encode(response)
            sessions.record(encoded, of: label)
            return onResponse?(encoded, index, completion != nil) == false ? .failure(.timeout) : .success(response)
        }
    }
}
