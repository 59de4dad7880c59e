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
        /// Replies with the weight that the front may send, as soon as there is room.
        case credit(Reply<Int>)
        case verdicts([(number: UInt64, verdict: Verdict)], from: ServerProcess)
        case farewell(ServerProcess)
        case lost(ServerProcess)
        /// The placement or a connection may have changed.
        case check
        case tick
        /// Stops the fronts, and replies when all letters have their verdicts.
        case drain(Reply<Void>)
    }

    private struct Link {
        let post: ActorRef<[UInt8]>
        var queue: PacketQueue
        var letters: [Letter] = []
        /// The server stops.
        var isClosed = false
        var owesSettled = false
    }

    private let parts: ClusterParts
    private let owner: ActorRef<DurableOwner.Message>
    private var fronts: [ActorHandle] = []
    private var calls: [UInt64: Call] = [:]
    private var lastNumber: UInt64 = 0
    private var weight = 0
    /// An empty route stays, so that its arrays keep their memory.
    private var routes: [ShardID: ShardRoute] = [:]
    private var changed: [ShardID] = []
    private var links: [Link] = []
    private var creditors: [Reply<Int>] = []
    private var drained: Reply<Void>?
    private var isFollowing = false

    init(_ parts: ClusterParts, owner: ActorRef<DurableOwner.Message>) { (self.parts, self.owner) = (parts, owner) }

    func started(_ context: borrowing Context<Message>) {
        context.runAfterReadyActors()
        owner.send(.router(context.myself))
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .adopt(let front): adopt(front, context)
        case .frontEnded(let front): fronts.removeAll { $0 == front }
        case .send(var call):
            lastNumber += 1
            (call.letter.origin, call.letter.number) = (parts.own, lastNumber)
            calls[lastNumber] = call
            weight += call.letter.weight
            routes[call.letter.actor.shard, default: ShardRoute()].add(lastNumber)
            changed.append(call.letter.actor.shard)
        case .credit(let reply): creditors.append(reply)
        case .verdicts(let verdicts, let sender):
            for (number, verdict) in verdicts { land(number, verdict, from: sender) }
        case .farewell(let server):
            if let index = link(to: server, context) {
                (links[index].isClosed, links[index].owesSettled) = (true, true)
            }
        case .lost(let server):
            links.removeAll { $0.queue.receiver == server }
            for id in busyShards where routes[id]?.target?.owner.holder == server { giveUp(id) }
        case .check: changed = busyShards
        case .tick:
            changed = busyShards
            for id in changed { removeAbandoned(id) }
        case .drain(let reply):
            drained = reply
            for front in fronts { front.stop(.afterMail) }
        }
    }

    mutating func batchEnded(_ context: borrowing Context<Message>) {
        if !changed.isEmpty {
            let (content, now) = (parts.board.content, context.now.nanoseconds)
            for id in changed { advance(id, content, at: now, context) }
            changed.removeAll(keepingCapacity: true)
        }
        for index in links.indices { flush(index) }
        if weight < Letter.routerWeight {
            // Each front may use its credit later.
            let share = (Letter.routerWeight - weight) / max(fronts.count, 1) + 1
            for reply in exchange(&creditors, with: []) { reply(share) }
        }
        if calls.isEmpty, fronts.isEmpty { drained.take()?() }
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        for front in fronts { front.stop(.afterMail) }
        for id in busyShards { giveUp(id) }
        for number in calls.keys.sorted() { finish(number, .failed(.stopped)) }
    }

    private var busyShards: [ShardID] { routes.compactMap { $1.isEmpty ? nil : $0 }.sorted() }

    private mutating func adopt(_ front: ActorHandle, _ context: borrowing Context<Message>) {
        let myself = context.myself
        fronts.append(front)
        front.watch { _ in myself.send(.frontEnded(front)) }
        guard !exchange(&isFollowing, with: true) else { return }
        parts.board.changes.subscribe(myself) { .check }
        parts.remoteEvents.subscribe(myself) { _ in .check }
        context.every(.nanoseconds(parts.times.tick)) { .tick }
    }

    private mutating func advance(
        _ id: ShardID,
        _ content: ClusterBoard.Content,
        at now: UInt64,
        _ context: borrowing Context<Message>
    ) {
        guard let route = routes.index(forKey: id) else { return }
        let shard = content.shards[id]
        if routes.values[route].isOverdue(epoch: shard.epoch, content.ownership, at: now, patience: parts.times.lease) {
            for number in routes.values[route].giveUp() { finish(number, .failed(.outcomeUnknown)) }
        }
        guard routes.values[route].hasWaitingLetters, let owner = content.ownership.tenure(epoch: shard.owner),
            let index = link(to: owner.holder, context), !links[index].isClosed
        else { return }
        var letters = exchange(&links[index].letters, with: [])
        if letters.isEmpty { letters.reserveCapacity(min(changed.count, 256)) }
        routes.values[route].depart(epoch: shard.epoch, owner: owner) { [calls] number in
            guard var letter = calls[number]?.letter else { return }
            letter.epoch = shard.epoch
            letters.append(letter)
        }
        links[index].letters = letters
    }

    /// A link lasts as long as its connection, so that no letter follows a lost one unnoticed.
    private mutating func link(to server: ServerProcess, _ context: borrowing Context<Message>) -> Int? {
        if let index = links.firstIndex(where: { $0.queue.receiver == server }) { return index }
        let process =
            server.server == parts.id
            ? parts.process : parts.remote.traffic.first { $0.server == server.server }?.process
        guard process == server.process else { return nil }
        let post = parts.post(at: server.server)
        context.monitor(post) { _ in .lost(server) }
        links.append(Link(post: post, queue: PacketQueue(to: server)))
        return links.count - 1
    }

    private mutating func flush(_ index: Int) {
        let (letters, server) = (exchange(&links[index].letters, with: []), links[index].queue.receiver)
        if !letters.isEmpty {
            if server == parts.own {
                owner.send(.letters(letters))
            } else {
                links[index].queue.add(.letters(letters), parts)
            }
        }
        if links[index].owesSettled,
            !routes.values.contains(where: { $0.hasLettersInFlight && $0.target?.owner.holder == server })
        {
            links[index].owesSettled = false
            links[index].queue.add(.settled, parts)
        }
        let post = links[index].post
        links[index].queue.flush(to: post)
    }

    private mutating func land(_ number: UInt64, _ verdict: Verdict, from sender: ServerProcess) {
        let wasRefused = if case .moved = verdict { true } else { false }
        guard let id = calls[number]?.letter.actor.shard, let route = routes.index(forKey: id),
            routes.values[route].target?.owner.holder == sender,
            routes.values[route].land(number, wasRefused: wasRefused)
        else { return }
        if routes.values[route].hasWaitingLetters { changed.append(id) }
        if !wasRefused { finish(number, verdict) }
    }

    private mutating func giveUp(_ id: ShardID) {
        for number in routes[id]?.giveUp() ?? [] { finish(number, .failed(.outcomeUnknown)) }
        changed.append(id)
    }

    /// An ask that has timed out here is never sent.
    private mutating func removeAbandoned(_ id: ShardID) {
        let abandoned = routes[id]?.removeWaiting { [calls] in calls[$0]?.isAbandoned == true }
        for number in abandoned ?? [] { weight -= calls.removeValue(forKey: number)?.letter.weight ?? 0 }
    }

    private mutating func finish(_ number: UInt64, _ verdict: Verdict) {
        guard let call = calls.removeValue(forKey: number) else { return }
        weight -= call.letter.weight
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
