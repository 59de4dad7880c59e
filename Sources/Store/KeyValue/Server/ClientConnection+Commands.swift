import Conclave
import ConclaveNet
import ConclaveRaft

// Groups commands, submits them to the cluster and takes their replies.

extension ClientConnection {
    private static let groupedReads = 4096
    /// What a read counts for in `shareBytes`.
    private static let readBytes = 64
    /// A proposal takes no more writes once it has its client's share, which is at most this.
    private static let proposalBytes = PipelineShares.fullBytes
    /// Maximum costly writes per proposal, so that a pipeline never exceeds the budgets for replies and work.
    private static let groupedCostlyWrites = min(
        ClientLimits.replyBytes / KeyValueStore.valueSizeBytesLimit,
        WorkBudget.costlyWrites
    )
    /// Ends the turn of a client whose replies are muted, so that it cannot hold up the others.
    private static let stepsPerTurn = 1024

    /// Executes commands until a group is in progress, there are replies to send, or no command is left. Returns false
    /// if it stops before that.
    mutating func advance(
        _ io: ConnectionIO,
        _ requests: inout SharedRequests,
        _ context: borrowing ShardContext
    ) -> Bool {
        var steps = 0
        while inProgress == nil, io.outgoing.isEmpty, replies.isEncoded, replies.bytes.count < Self.chunkBytes {
            steps += 1
            if steps > Self.stepsPerTurn { return false }
            if let refusal, let rest = takeUnsubmitted() {
                add([RESPReply](repeating: refusal, count: rest.count), of: rest)
            } else if let group = unanswered.take() {
                ask(group)
            } else if refused != nil {
                proposeRefused()
            } else if hasMessages, !isCommandDue {
                addMessages()
            } else {
                isCommandDue = false
                if let handling = takeNext(io) {
                    beginCommands()
                    execute(handling, io, &requests, context)
                    if inProgress == nil { endCommands() }
                } else if !hasMessages {
                    return true
                }
            }
        }
        return true
    }

    private mutating func takeUnsubmitted() -> Group? {
        unanswered.take() ?? refused.take().map { Group(count: $0.writes.count, version: $0.version) }
    }

    /// The command after CLIENT REPLY SKIP runs alone, because only its reply is discarded.
    private mutating func takeNextForGroup(_ io: ConnectionIO) -> ConnectionState.Handling? {
        replies.isMuted && replyMode == .on ? nil : takeNext(io)
    }

    private mutating func execute(
        _ handling: ConnectionState.Handling,
        _ io: ConnectionIO,
        _ requests: inout SharedRequests,
        _ context: borrowing ShardContext
    ) {
        if let refusal = refusal ?? stopRefusal, handling.needsCluster { return refuse(handling, refusal) }
        switch handling {
        case .reply(let reply) where state.meter.runs.last?.id.name == .ping: addAfterMessages(reply)
        case .reply(let reply): replies.add(reply, state.version)
        case .info(let sections): replies.add(service.info(sections: sections), state.version)
        case .local(let command): replies.add(perform(command), state.version)
        case .wait(let wait): start(wait, context)
        case .subscription(let change): if change.subscribes { subscribe(change) } else { apply(change) }
        case .close(after: let reply):
            addAfterMessages(reply)
            ignoreInput(io)
        case .refuseBrowser:
            service.onEvent(.browserRefused(address: state.address))
            ignoreInput(io)
        case .write(let write): propose(write, io, &requests)
        // No client can get its reply.
        case .read where isOutputLost: state.meter.outcome = .read
        case .read(let read): query(read, io, &requests)
        case .once(let label, let write):
            state.meter.outcome = .write
            inProgress = Group(count: 1, version: state.version)
            propose(WriteBatch([write]), as: label)
        case .transaction(let request):
            inProgress = Group(count: 1, version: state.version, transaction: request)
            ask(request)
        case .session(let request):
            inProgress = Group(count: 1, version: state.version)
            ask(request)
        case .cluster(let request):
            inProgress = Group(count: 1, version: state.version)
            ask(request)
        }
    }

    private mutating func refuse(_ handling: ConnectionState.Handling, _ refusal: RESPReply) {
        if case .transaction(.watch(let keys)) = handling { _ = state.transaction.watch(keys, answer: refusal) }
        state.meter.outcome = .failure
        replies.add(refusal, state.version)
    }

    private mutating func propose(_ first: KeyValueWrite, _ io: ConnectionIO, _ requests: inout SharedRequests) {
        let version = state.version
        state.meter.outcome = .write
        // Reserve space for a typical write plus the input that is waiting in the parser.
        var batch = WriteBatch(reservingBytes: 384 + parser.unusedCount)
        batch.append(first)
        var costlyWrites = first.isCostly ? 1 : 0
        var isMixed = false
        let isShortOfSpace = requests.isShortOfSpace
        var mostBytes = shareBytes
        while batch.bytes.count < mostBytes, costlyWrites < Self.groupedCostlyWrites,
            let handling = takeNextForGroup(io)
        {
            if isOutputLost, case .read = handling {
                state.meter.startParsed()
                mostBytes -= 1
                continue
            }
            // Batches are refused as a whole, so keep deletions apart from other writes when space is short.
            guard case .write(let write) = handling, !isShortOfSpace || write.freesSpace == first.freesSpace else {
                next = handling
                break
            }
            state.meter.startParsed()
            batch.append(write)
            if write.isCostly { costlyWrites += 1 }
            if write.freesSpace != first.freesSpace { isMixed = true }
        }
        inProgress = Group(count: batch.count, version: version, mixedWrites: isMixed ? batch.bytes : [])
        inProgress?.proposedBytes = min(batch.bytes.count, Self.proposalBytes)
        inProgress?.isTimedWrite = true
        let isShareable = costlyWrites == 0 && !isMixed && service.needsNoConversion(batch)
        if isShareable, requests.take(batch, freesSpace: first.freesSpace, of: myself.slot) { return }
        propose(batch)
    }

    mutating func propose(_ batch: WriteBatch, as label: SessionCommand? = nil) {
        inProgress?.isTimedWrite = batch.bytes.count <= Self.proposalBytes
        service.propose(batch, as: label) { [myself] in myself.send(.finished($0)) }
    }

    /// Proposes the leading run of refused writes that either all free space or all add data.
    private mutating func proposeRefused() {
        guard var rest = refused.take(), let first = rest.writes.last else { return }
        var batch = WriteBatch()
        while let write = rest.writes.last, write.freesSpace == first.freesSpace {
            batch.append(write)
            rest.writes.removeLast()
        }
        if !rest.writes.isEmpty { refused = rest }
        inProgress = Group(count: batch.count, version: rest.version)
        propose(batch)
    }

    private mutating func query(_ first: KeyValueRead, _ io: ConnectionIO, _ requests: inout SharedRequests) {
        var group = Group(count: 1, version: state.version, reads: [first])
        state.meter.outcome = .read
        let mostReads = min(Self.groupedReads, shareBytes / Self.readBytes)
        while group.count < mostReads, let handling = takeNextForGroup(io) {
            guard case .read(let read) = handling else {
                next = handling
                break
            }
            state.meter.startParsed()
            group.reads.append(read)
            group.count += 1
        }
        if requests.take(group.reads, of: myself.slot) { inProgress = group } else { ask(group) }
    }

    mutating func ask(_ reads: Group) {
        inProgress = reads
        service.read(reads.reads) { [myself] in myself.send(.finished($0)) }
    }

    private func ask(_ request: Command.Session) {
        switch request {
        case .register:
            service.server.registerSession(
                SessionCompletion { [myself] in myself.send(.finished($0.map { [.integer(Int64($0.rawValue))] })) }
            )
        case .keepAlive(let session):
            service.server.keepAlive(
                session,
                SessionCompletion { [myself] in myself.send(.finished($0.map { _ in [.ok] })) }
            )
        case .end(let session):
            service.server.endSession(
                session,
                SessionCompletion { [myself] in myself.send(.finished($0.map { _ in [.ok] })) }
            )
        }
    }

    private mutating func ask(_ request: Command.Cluster) {
        switch request {
        case .administrate(let command): service.server.administrate(command, adminCompletion())
        case .snapshot: service.server.takeSnapshot(adminCompletion())
        case .backup(let step):
            let downloads = downloads ?? ClientDownloads(on: service.server)
            self.downloads = downloads
            step.execute(on: service.server, downloads) { [myself] in myself.send(.finished(.success([$0]))) }
        case .members: finish(.success([service.information.clusterInfo.members]))
        case .info: finish(.success([service.information.clusterInfo.info]))
        case .health: service.information.checkHealth { [myself] in myself.send(.finished(.success([$0]))) }
        case .repairTime:
            guard service.information.store.clock.aheadMilliseconds != nil else {
                return finish(.success([.integer(0)]))
            }
            propose(TimeRepair.batch)
        case .setSettings(let words): service.proposeSettings(words) { [myself] in myself.send(.finished($0)) }
        case .hash:
            service.server.hashState(
                StateHashCompletion { [myself] hash in
                    myself.send(hash.map { .finished(.success([$0.reply])) } ?? .finished(.failure(.serverStopped)))
                }
            )
        }
    }

    private mutating func start(_ wait: Command.Wait, _ context: borrowing ShardContext) {
        let service = service
        let myself = myself
        waiter = try? context.spawn { ReplicaWaiter(wait, service: service, client: myself) }
        guard waiter != nil else { return replies.add(RaftError.overloaded.reply, state.version) }
        inProgress = Group(count: 1, version: state.version)
        // As in Redis, the time for which a client is blocked does not count as slow.
        endCommands()
    }

    private func adminCompletion() -> AdminCompletion {
        AdminCompletion { [myself] result in
            switch result {
            case .success: myself.send(.finished(.success([.ok])))
            case .failure(let error): myself.send(.finished(.success([error.reply])))
            }
        }
    }

    /// Takes this connection's replies to a shared request. A shared query may have left it none.
    mutating func finish(share answers: ArraySlice<RESPReply>) {
        guard !answers.isEmpty else { return unanswered = inProgress.take() }
        // A single command needs no list of replies.
        guard inProgress?.count == 1, let version = inProgress?.version else { return finish(.success(Array(answers))) }
        inProgress = nil
        replies.add(answers[answers.startIndex], version)
        endCommands()
    }

    /// Takes the replies to the group in progress. A query with long answers returns only the first ones.
    mutating func finish(_ result: Result<[RESPReply], RaftError>) {
        guard var group = inProgress.take() else { preconditionFailure("a result without commands in progress") }
        switch result {
        case .success(let answers):
            if let change = group.subscription { apply(change) } else { add(answers, of: group) }
            if answers.count < group.count {
                group.reads.removeFirst(answers.count)
                group.count = group.reads.count
                unanswered = group
            }
        case .failure(let error) where !group.mixedWrites.isEmpty && [.diskFull, .outOfMemory].contains(error):
            // No write was applied. Retry the deletions separately, because they must work when space is short.
            refused = RefusedWrites(writes: WriteBatch.writes(in: group.mixedWrites).reversed(), version: group.version)
        case .failure(let error):
            add([RESPReply](repeating: error.reply, count: group.count), of: group)
        }
        if waiter != nil { waiter = nil }
        if case .failure = result { state.meter.outcome = .failure }
        endCommands()
        replies.encode(upTo: Self.chunkBytes)
    }
}
