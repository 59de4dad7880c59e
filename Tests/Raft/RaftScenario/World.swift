// A cluster without clocks, sockets or disks. A script or a seed decides when each event happens.

package import ConclavePlantedBugs
package import RaftCore

/// Servers 1 to n, the network between them, and the checker.
package struct World: Sendable {
    package private(set) var servers: [Server]
    /// Messages that were sent and not yet delivered, in the order sent. They have the servers' numbers.
    package var network: [RaftMessage] = []
    /// Events of the servers, in order. The reader empties it.
    package var announcements: [(id: NodeID, event: RaftEvent)] = []
    /// Reads that were answered (with an index) or failed, in order. The reader empties it.
    package var readOutcomes: [(id: NodeID, read: ReadID, index: LogIndex?)] = []
    /// Whether each link is cut, by sender and receiver.
    private var cut: [Bool]
    package private(set) var checker: Checker
    package let faultInjection: FaultInjection
    /// While true, outputs stay in the cores, so that one output covers several inputs.
    package var holdsOutput = false
    /// Without this, messages name no data directories, and each server's id is its number.
    package let hasDirectories: Bool
    /// For each id, the server at the address with which it was added.
    package var addresses: [NodeID: NodeID] = [:]
    private let seed: UInt64
    private let timing: RaftTiming
    private let limits: RaftLimits
    private var nextRead: UInt64 = 1

    /// - Parameters:
    ///   - servers: the number of servers.
    ///   - configuration: the first configuration; by default all servers vote. Servers outside it start without one.
    ///   - members: the id of each server, if ids are reused. A message then reaches all servers with its id.
    ///   - disks: each server's disk at its first start.
    package init(
        servers count: Int,
        configuration: Configuration? = nil,
        members: [NodeID]? = nil,
        seed: UInt64 = 1,
        timing: RaftTiming = RaftTiming(),
        limits: RaftLimits = RaftLimits(),
        disks: [RestoredState]? = nil,
        faultInjection: FaultInjection = FaultInjection()
    ) {
        let all = (1...count).map { NodeID(UInt64($0)) }
        let configuration = configuration ?? Configuration(voters: all)
        servers = zip(all, members ?? all).map {
            Server(id: $0, member: $1, beginning: configuration.members.contains($0) ? configuration : .unknown)
        }
        hasDirectories = members != nil
        cut = Array(repeating: false, count: (count + 1) * (count + 1))
        checker = Checker()
        self.seed = seed
        self.timing = timing
        self.limits = limits
        self.faultInjection = faultInjection
        for id in ids {
            if let disks { self[id].disk = disks[Int(id.rawValue) - 1] }
            start(id)
        }
    }

    package var ids: [NodeID] { servers.map(\.id) }

    package subscript(id: NodeID) -> Server {
        get { servers[Int(id.rawValue) - 1] }
        set { servers[Int(id.rawValue) - 1] = newValue }
        _modify { yield &servers[Int(id.rawValue) - 1] }
    }

    /// The core of a running server.
    package func core(_ id: NodeID) -> RaftCore {
        guard let core = self[id].core else { preconditionFailure("\(id) is down") }
        return core
    }

    /// The status of all servers, one line each.
    package var summary: String { servers.map(ScenarioPrinter.status).joined(separator: "\n") }

    /// The leader of the highest term among the running servers.
    package var leader: NodeID? {
        ids.filter { self[$0].core?.role == .leader }.max { core($0).term < core($1).term }
    }
}

// MARK: - Inputs, each followed by taking the output

extension World {
    /// Passes an input to the core if the server runs, and processes the output except for the disk writes.
    package mutating func act(
        _ id: NodeID,
        as kind: CoreInput = .other,
        _ input: (inout RaftCore) -> Void
    ) throws(Violation) {
        guard self[id].core != nil else { return }
        give(id, as: kind, input)
        try checker.check(self[id], among: servers)
        if !holdsOutput { try collect(id) }
    }

    private mutating func give(_ id: NodeID, as kind: CoreInput = .other, _ input: (inout RaftCore) -> Void) {
        guard let afterInput = faultInjection.afterInput else { return input(&self[id].core!) }
        let before = self[id].core!
        faultInjection.beforeInput(kind, &self[id].core!)
        input(&self[id].core!)
        afterInput(kind, before, &self[id].core!)
    }

    package mutating func tick(_ id: NodeID, _ times: Int = 1) throws(Violation) {
        for _ in 0..<times { try act(id) { $0.tick() } }
    }

    @discardableResult
    package mutating func propose(_ id: NodeID, _ payload: [UInt8] = []) throws(Violation) -> ProposeOutcome {
        var outcome = ProposeOutcome.notLeader(leader: nil)
        try act(id) { outcome = $0.propose(payload) }
        return outcome
    }

    @discardableResult
    package mutating func change(_ id: NodeID, _ steps: [ConfigurationStep]) throws(Violation) -> ChangeOutcome {
        var outcome = ChangeOutcome.notLeader(leader: nil)
        try act(id, as: .change) { outcome = $0.change(steps) }
        return outcome
    }

    @discardableResult
    package mutating func transfer(_ id: NodeID, to target: NodeID) throws(Violation) -> TransferOutcome {
        var outcome = TransferOutcome.notLeader(leader: nil)
        let target = self[target].member
        try act(id) { outcome = $0.transferLeadership(to: target) }
        return outcome
    }

    @discardableResult
    package mutating func read(_ id: NodeID) throws(Violation) -> ReadID {
        let read = ReadID(nextRead)
        nextRead += 1
        if self[id].core != nil { checker.readIssued(read, at: id) }
        try act(id) { $0.read(read) }
        return read
    }

    /// Syncs the server's disk and takes a snapshot, which is durable at once. Returns its position; nil if nothing was
    /// applied since the last one, or if the disk is stalled.
    @discardableResult
    package mutating func takeSnapshot(_ id: NodeID, keeping tail: LogTail = .none) throws(Violation) -> LogPosition? {
        try sync(id)
        guard let core = self[id].core, !self[id].isDiskStalled,
            self[id].machine.index > core.snapshot?.last.index ?? .zero
        else { return nil }
        let metadata = core.snapshotMetadata(at: self[id].machine.index)
        self[id].disk.snapshot = metadata
        self[id].diskMachine = self[id].machine
        var forgotten = LogIndex.zero
        try act(id) { forgotten = $0.snapshotTaken(metadata, keeping: tail) }
        self[id].disk.entries.removeAll { $0.index <= forgotten }
        return metadata.last
    }

    /// Delivers one message, unless the link is cut or the receiver is stopped.
    package mutating func deliver(_ message: RaftMessage) throws(Violation) {
        guard !isCut(message.from, message.to), self[message.to].core != nil else { return }
        var received = message
        received.from = self[message.from].member
        received.to = self[message.to].member
        if hasDirectories { received.sender = message.from.rawValue } else { received.receiver = nil }
        guard let heard = faultInjection.changeMessage(received, core(message.to)) else { return }
        try act(message.to, as: .message(heard)) { $0.step(heard) }
    }

    private mutating func post(_ messages: [RaftMessage], from id: NodeID) {
        guard hasDirectories else { return network += messages }
        for message in messages {
            let address = message.receiver == .unrecorded ? addresses[message.to] : nil
            for receiver in ids where self[receiver].member == message.to && address ?? receiver == receiver {
                var copy = message
                copy.from = id
                copy.to = receiver
                network.append(copy)
            }
        }
    }

    /// The step that records the disk of a server.
    package func recording(of id: NodeID) -> ConfigurationStep {
        .describe(MemberRecord(self[id].member, incarnation: id.rawValue))
    }

    /// Makes the writes of the oldest `count` outputs durable, and sends the messages that waited for them.
    package mutating func sync(_ id: NodeID, outputs count: Int = .max) throws(Violation) {
        guard self[id].core != nil, !self[id].isDiskStalled else { return }
        var ticket: PersistTicket?
        for output in self[id].unsynced.prefix(count) {
            let installed = output.snapshotToInstall.flatMap { checker.state(at: $0.last.index) }
            self[id].write(output, installing: installed)
            post(output.messagesAfterPersist, from: id)
            ticket = output.ticket ?? ticket
        }
        self[id].unsynced.removeFirst(min(count, self[id].unsynced.count))
        if let ticket { try act(id, as: .persisted(ticket)) { $0.persisted(ticket) } }
    }

    private mutating func collect(_ id: NodeID) throws(Violation) {
        while self[id].core!.hasOutput {
            var output = self[id].core!.takeOutput()
            try checker.check(output, of: self[id])
            post(output.messages, from: id)
            for event in output.events { announcements.append((id, event)) }
            for read in output.readsReady { readOutcomes.append((id, read.id, read.index)) }
            for read in output.readsFailed { readOutcomes.append((id, read, nil)) }
            try apply(output, on: id)
            for request in output.chunksToSend { send(request, from: id) }
            for received in output.chunksToStore { store(received, on: id) }
            post(output.messagesAfterPersist.filter(faultInjection.sendsBeforePersist), from: id)
            if faultInjection.reportsWritesEarly, let ticket = output.ticket { self[id].core!.persisted(ticket) }
            if output.ticket != nil || !output.messagesAfterPersist.isEmpty {
                output.committed = []
                self[id].unsynced.append(output)
            }
        }
    }

    private mutating func apply(_ output: RaftOutput, on id: NodeID) throws(Violation) {
        if let snapshot = output.snapshotToInstall {
            guard let machine = HashMachine(decoding: self[id].snapshotBytes), machine.index == snapshot.last.index
            else {
                throw Violation("\(id) installed a snapshot that it did not receive")
            }
            self[id].machine = machine
        }
        for entry in output.committed { self[id].machine.apply(entry) }
        let applied = self[id].machine.index
        self[id].core?.applied(applied)
        try checker.checkState(of: self[id])
    }

    /// Sends a chunk of the snapshot on disk.
    private mutating func send(_ request: SnapshotChunkRequest, from id: NodeID) {
        guard self[id].disk.snapshot == request.snapshot else {
            self[id].core!.snapshotUnreadable(request)
            return
        }
        let bytes = self[id].diskMachine.encoded
        let end = min(bytes.count, Int(request.offset) + request.sizeBytes)
        let part = Array(bytes[..<end].dropFirst(Int(request.offset)))
        if let message = request.message(bytes: part, isLast: end == bytes.count) { post([message], from: id) }
    }

    private mutating func store(_ received: ReceivedChunk, on id: NodeID) {
        self[id].snapshotBytes.removeLast(max(0, self[id].snapshotBytes.count - Int(received.chunk.offset)))
        self[id].snapshotBytes += received.chunk.bytes
        give(id) { $0.chunkStored(received) }
    }
}

// MARK: - Faults

extension World {
    package func isCut(_ from: NodeID, _ to: NodeID) -> Bool { cut[place(from, to)] }

    private func place(_ from: NodeID, _ to: NodeID) -> Int {
        Int(from.rawValue) * (servers.count + 1) + Int(to.rawValue)
    }

    /// Cuts or restores the link from one server to another, in this direction only.
    package mutating func setLink(_ from: NodeID, _ to: NodeID, cut isCut: Bool) { cut[place(from, to)] = isCut }

    /// Cuts or restores all links of a server.
    package mutating func isolate(_ id: NodeID, _ isCut: Bool = true) {
        for other in ids where other != id {
            setLink(id, other, cut: isCut)
            setLink(other, id, cut: isCut)
        }
    }

    package mutating func healNetwork() { cut = cut.map { _ in false } }

    /// Stops a server, which loses everything that was not synced. With `noticed`, its peers see their connections
    /// close.
    package mutating func crash(_ id: NodeID, noticed: Bool = false) throws(Violation) {
        self[id].core = nil
        self[id].unsynced = []
        self[id].snapshotBytes = []
        checker.crashed(id)
        if noticed {
            let member = self[id].member
            for other in ids where other != id { try act(other) { $0.peerDisconnected(member) } }
        }
    }

    /// Starts a server from its disk.
    package mutating func start(_ id: NodeID) {
        self[id].disk = faultInjection.restored(self[id].disk)
        self[id].starts += 1
        self[id].machine = self[id].disk.snapshot == nil ? HashMachine() : self[id].diskMachine
        let isJoiner = self[id].isJoiner || hasDirectories && self[id].beginning == .unknown
        self[id].core = RaftCore(
            id: self[id].member,
            directory: DataDirectory(incarnation: id.rawValue, isJoiner: isJoiner),
            configuration: faultInjection.firstConfiguration(id, self[id].beginning),
            timing: timing,
            limits: limits,
            restored: self[id].disk,
            seed: seed &* 1_000_003 &+ id.rawValue &* 1009 &+ self[id].starts
        )
        checker.started(self[id])
    }

    /// Empties the disk of a stopped server, so that a new server takes its place. Remove the old one from the cluster
    /// first.
    package mutating func wipe(_ id: NodeID) {
        precondition(self[id].core == nil, "\(id) is running")
        self[id].disk = RestoredState()
        self[id].diskMachine = HashMachine()
        self[id].beginning = .unknown
    }

    /// Rolls a stopped server's disk back to before the entry at `index`. The server cannot detect this. It also
    /// forgets any later terms, votes and data loss.
    package mutating func rewind(_ id: NodeID, before index: LogIndex) {
        precondition(self[id].core == nil, "\(id) is running")
        self[id].disk.entries.removeAll { $0.index >= index }
        let last = self[id].disk.entries.last?.term ?? self[id].disk.snapshot?.last.term ?? .zero
        self[id].disk.hardState = RaftHardState(term: last)
    }

    /// Corrupts a stopped server's entries, starting at `index`. The server will detect it.
    package mutating func damage(_ id: NodeID, from index: LogIndex) {
        precondition(self[id].core == nil, "\(id) is running")
        guard let last = self[id].disk.entries.last, index <= last.index, index > .zero else { return }
        let end = max(self[id].disk.lostEnd ?? .start, LogPosition(index: last.index, term: last.term))
        self[id].disk.lost = index...end.index
        self[id].disk.lostTerm = end.term
        self[id].disk.entries.removeAll { $0.index >= index }
    }
}

// MARK: - For scripts

extension World {
    /// Delivers messages and syncs disks until nothing is pending. Drops the messages for which `lose` returns true.
    package mutating func settle(losing lose: (RaftMessage) -> Bool = { _ in false }) throws(Violation) {
        var busy = true
        var rounds = 0
        while busy {
            rounds += 1
            if rounds > 10_000 { throw Violation("the cluster does not come to rest: \(network.first as Any)") }
            busy = !network.isEmpty
            let batch = network
            network = []
            for message in batch where !lose(message) { try deliver(message) }
            for id in ids where self[id].core != nil && !self[id].unsynced.isEmpty && !self[id].isDiskStalled {
                busy = true
                try sync(id)
            }
        }
    }

    /// Delivers the messages in the network, but not those sent in response.
    package mutating func deliverAll() throws(Violation) {
        let batch = network
        network = []
        for message in batch { try deliver(message) }
    }

    /// Advances all clocks tick by tick, and settles after each.
    package mutating func pass(ticks: Int) throws(Violation) {
        for _ in 0..<ticks {
            for id in ids { try tick(id) }
            try settle()
        }
    }

    /// Advances only this server's clock until it leads.
    package mutating func elect(_ id: NodeID, losing lose: (RaftMessage) -> Bool = { _ in false }) throws(Violation) {
        for _ in 0..<1000 where core(id).role != .leader {
            try tick(id)
            try settle(losing: lose)
        }
        precondition(core(id).role == .leader, "\(id) was not elected")
    }
}
