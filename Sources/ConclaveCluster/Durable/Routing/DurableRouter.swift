import Conclave
import ConclaveRemote
import RaftCore

/// Sends this server's letters to their owners, and keeps each until it has a verdict.
struct DurableRouter: Behavior {
    enum Message: Sendable {
        /// A front, which ends with this actor.
        case adopt(ActorHandle)
        case frontEnded(ActorHandle)
        case send(Call)
        case verdicts([(number: UInt64, verdict: Verdict)], from: ServerProcess)
        case farewell(ServerProcess)
        case lost(ServerProcess)
        /// The placement or a connection may have changed.
        case check
        case tick
        /// From the pacer.
        case flush
        /// Stops the fronts, and replies when all letters have their verdicts.
        case drain(Reply<Void>)
    }

    private struct Link {
        let post: ActorRef<[UInt8]>
        var queue: PacketQueue
        var letters: [RoutedLetter] = []
        /// The server stops.
        var isClosed = false
        var owesSettled = false
    }

    private let parts: ClusterParts
    private let owner: ActorRef<DurableOwner.Message>
    private let room: RouterRoom
    private var pace: Pace
    private var fronts: [ActorHandle] = []
    private var calls: [UInt64: Call] = [:]
    /// Of the letters that were finished in this batch.
    private var freedWeight = 0
    /// The board's content at the last `check` or `tick`.
    private var content = ClusterBoard.Content()
    private var routes: [ShardID: ShardRoute] = [:]
    /// The routes whose waiting letters may be free to leave.
    private var changed: [ShardID] = []
    private var links: [Link] = []
    private var drained: Reply<Void>?
    private var isFollowing = false

    init(_ parts: ClusterParts, owner: ActorRef<DurableOwner.Message>, _ room: RouterRoom, _ pace: Pace) {
        (self.parts, self.owner, self.room, self.pace) = (parts, owner, room, pace)
    }

    func started(_ context: borrowing Context<Message>) {
        context.runAfterReadyActors()
        owner.send(.router(context.myself))
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .adopt(let front): adopt(front, context)
        case .frontEnded(let front): fronts.removeAll { $0 == front }
        case .send(var call):
            call.isInFlight = depart(call.letter.actor.shard, with: call.letter, context)
            calls[call.letter.number] = call
        case .verdicts(let verdicts, let sender):
            for (number, verdict) in verdicts { land(number, verdict, from: sender) }
        case .farewell(let server):
            if let index = link(to: server, context) {
                (links[index].isClosed, links[index].owesSettled) = (true, true)
            }
        case .lost(let server):
            links.removeAll { $0.queue.receiver == server }
            giveUp(busyShards.filter { routes[$0]?.isAimed(at: server) == true })
        case .check: follow(context)
        case .tick:
            for id in busyShards { removeAbandoned(id) }
            follow(context)
        case .flush:
            pace.noteSignal()
            for index in links.indices where !links[index].letters.isEmpty && links[index].queue.receiver != parts.own {
                links[index].queue.add(.letters(exchange(&links[index].letters, with: [])), parts)
            }
        case .drain(let reply):
            drained = reply
            for front in fronts { front.stop(.afterMail) }
        }
    }

    mutating func batchEnded(_ context: borrowing Context<Message>) {
        for id in changed where routes[id]?.hasWaitingLetters == true { _ = depart(id, with: nil, context) }
        changed.removeAll(keepingCapacity: true)
        for index in links.indices { flush(index, context) }
        if freedWeight > 0 { room.free(exchange(&freedWeight, with: 0)) }
        if calls.isEmpty, fronts.isEmpty { drained.take()?() }
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        for front in fronts { front.stop(.afterMail) }
        giveUp(busyShards)
        for number in calls.keys.sorted() { finish(number, .failed(.stopped)) }
    }

    private var busyShards: [ShardID] { Set(calls.values.map(\.letter.actor.shard)).sorted() }

    private mutating func adopt(_ front: ActorHandle, _ context: borrowing Context<Message>) {
        let myself = context.myself
        fronts.append(front)
        front.watch { _ in myself.send(.frontEnded(front)) }
        guard !exchange(&isFollowing, with: true) else { return }
        parts.board.changes.subscribe(myself) { .check }
        parts.remoteEvents.subscribe(myself) { _ in .check }
        context.every(.nanoseconds(parts.times.tick)) { .tick }
        follow(context)
    }

    private mutating func follow(_ context: borrowing Context<Message>) {
        let (now, lease) = (context.now.nanoseconds, parts.times.lease)
        (content, changed) = (parts.board.content, busyShards)
        var overdue: [ShardID] = []
        for id in changed {
            let epoch = content.shards[id].epoch
            guard routes[id]?.isOverdue(epoch: epoch, content.ownership, at: now, patience: lease) == true else {
                continue
            }
            overdue.append(id)
        }
        giveUp(overdue)
    }

    /// Sends the waiting letters of a shard, and then `new`. Returns false if they all must wait.
    private mutating func depart(_ id: ShardID, with new: Letter?, _ context: borrowing Context<Message>) -> Bool {
        let shard = content.shards[id]
        guard let owner = content.ownership.tenure(epoch: shard.owner), let index = link(to: owner.holder, context),
            !links[index].isClosed,
            let waiting = routes[id, default: ShardRoute()]
                .depart(newCount: new == nil ? 0 : 1, epoch: shard.epoch, owner: owner)
        else {
            if let new { routes[id, default: ShardRoute()].hold(new.number) }
            return false
        }
        if links[index].letters.isEmpty { links[index].letters.reserveCapacity(Packet.usualCount) }
        for number in waiting {
            calls[number]?.isInFlight = true
            if let letter = calls[number]?.letter { links[index].letters.append((letter, shard.epoch)) }
        }
        if let new { links[index].letters.append((new, shard.epoch)) }
        return true
    }

    /// A link lasts as long as its connection, so that no letter follows a lost one unnoticed.
    private mutating func link(to server: ServerProcess, _ context: borrowing Context<Message>) -> Int? {
        if let index = links.indices.first(where: { links[$0].queue.receiver == server }) { return index }
        let process =
            server.server == parts.id
            ? parts.process : parts.remote.traffic.first { $0.server == server.server }?.process
        guard process == server.process else { return nil }
        let post = parts.post(at: server.server)
        context.monitor(post) { _ in .lost(server) }
        links.append(Link(post: post, queue: PacketQueue(to: server)))
        return links.count - 1
    }

    private mutating func flush(_ index: Int, _ context: borrowing Context<Message>) {
        let server = links[index].queue.receiver
        if !links[index].letters.isEmpty {
            if server == parts.own {
                owner.send(.letters(exchange(&links[index].letters, with: [])))
            } else {
                pace.request({ [myself = context.myself] in myself.send(.flush) })
            }
        }
        if links[index].owesSettled,
            !routes.values.contains(where: { $0.hasLettersInFlight && $0.isAimed(at: server) })
        {
            links[index].owesSettled = false
            links[index].queue.add(.settled, parts)
        }
        guard !links[index].queue.isEmpty else { return }
        let post = links[index].post
        links[index].queue.flush(to: post)
    }

    private mutating func land(_ number: UInt64, _ verdict: Verdict, from sender: ServerProcess) {
        guard var call = calls.removeValue(forKey: number) else { return }
        let id = call.letter.actor.shard
        guard call.isInFlight, let route = routes.index(forKey: id), routes.values[route].isAimed(at: sender) else {
            return calls[number] = call
        }
        let wasRefused = if case .moved = verdict { true } else { false }
        if routes.values[route].land(number, wasRefused: wasRefused) { changed.append(id) }
        guard wasRefused else { return finish(call, verdict) }
        call.isInFlight = false
        calls[number] = call
    }

    /// Fails the letters in flight to these shards.
    private mutating func giveUp(_ ids: [ShardID]) {
        guard !ids.isEmpty else { return }
        let shards = Set(ids)
        let lost = calls.filter { $0.value.isInFlight && shards.contains($0.value.letter.actor.shard) }
        for number in lost.keys.sorted() { finish(number, .failed(.outcomeUnknown)) }
        for id in ids { routes[id]?.giveUp() }
        changed += ids
    }

    /// An ask that has timed out here is never sent.
    private mutating func removeAbandoned(_ id: ShardID) {
        let abandoned = routes[id]?.removeWaiting { [calls] in calls[$0]?.isAbandoned == true }
        for number in abandoned ?? [] { freedWeight += calls.removeValue(forKey: number)?.letter.weight ?? 0 }
    }

    private mutating func finish(_ number: UInt64, _ verdict: Verdict) {
        if let call = calls.removeValue(forKey: number) { finish(call, verdict) }
    }

    private mutating func finish(_ call: Call, _ verdict: Verdict) {
        freedWeight += call.letter.weight
        call.finish(verdict, parts)
    }
}

extension ClusterError {
    static let outcomeUnknown = ClusterError(
        .outcomeUnknown,
        "contact with the actor's server was lost, so the message may or may not have taken effect. "
            + "Use a request id to retry safely"
    )
}
