internal import Synchronization

/// Carries what is sent to a proxy to another server. Called on the sender's thread, without a lock.
///
/// `message` points to a value of the proxy's message type. The outlet moves it out, unless stated otherwise.
package protocol Outlet: AnyObject, Sendable {
    func send(_ message: UnsafeMutableRawPointer, to proxy: ActorHandle)
    /// Returns false, and leaves the message in place, if there is no space.
    func offer(_ message: UnsafeMutableRawPointer, to proxy: ActorHandle) -> Bool
    /// Returns what the sender must await, or nil if there was free space.
    ///
    /// - Parameter note: what an earlier check has computed for this message.
    func sendWhenRoom(_ message: UnsafeMutableRawPointer, note: SendNote?, to proxy: ActorHandle) throws
        -> CapacityWait?
    func stop(_ order: StopOrder)
    /// Returns false if the connection is lost.
    func link(_ link: LinkHandle, from actor: ActorHandle) -> Bool
    func unlink(_ link: LinkHandle)
    /// The local end of the link has ended.
    func exit(_ link: LinkHandle, of actor: ActorHandle, _ reason: ExitReason)

    typealias CapacityWait = @Sendable () async throws -> Void
}

/// The ways in which a reference stops its actor.
package enum StopOrder: UInt8, Sendable {
    case stop = 0
    case kill = 2

    /// Peers of the last release also send 1, for a stop that cancels no handler.
    package init?(rawValue: UInt8) {
        guard rawValue <= 2 else { return nil }
        self = rawValue == 2 ? .kill : .stop
    }
}

/// Makes a cell forward everything to an `Outlet`. Internals/Runtime.md says why it never runs and keeps no mail.
final class Proxy: @unchecked Sendable {
    // SAFETY: the variables are only accessed under `lock`. The rest is constant or atomic.
    let outlet: any Outlet
    private let lock = SpinLock()
    private var watches: CellSideTable?
    private var endReason: ExitReason?
    private var knownMapping: RemoteMapping?
    /// Relaxed: no other data depends on the count.
    fileprivate let overflows = Atomic<Int>(0)

    init(_ outlet: any Outlet) { self.outlet = outlet }

    var mapping: RemoteMapping? { lock.withLock { knownMapping } }

    func setMapping(_ mapping: RemoteMapping) { lock.withLock { knownMapping = knownMapping ?? mapping } }

    func send(_ node: NodePointer, to cell: ActorCell) {
        outlet.send(node.payload, to: ActorHandle(cell))
        NodePool.free(node, ThreadState.current)
    }

    func offer(_ node: NodePointer, to cell: ActorCell) -> Bool {
        cell.recordSender(ThreadState.current)
        guard outlet.offer(node.payload, to: ActorHandle(cell)) else { return false }
        NodePool.free(node, ThreadState.current)
        return true
    }

    func sendWhenRoom(_ message: Transferred<NodePointer>, to cell: ActorCell) async throws {
        try await begin(message.value, note: nil, cell)?()
    }

    /// Never inlined: the task may resume on another thread, and the compiler must not reuse the old thread's state.
    @inline(never)
    fileprivate func begin(_ node: NodePointer, note: SendNote?, _ cell: ActorCell) throws -> Outlet.CapacityWait? {
        cell.recordSender(ThreadState.current)
        defer { NodePool.free(node, ThreadState.current) }
        return try outlet.sendWhenRoom(node.payload, note: note, to: ActorHandle(cell))
    }

    func handle(_ mail: SystemMail, for cell: ActorCell) {
        switch mail {
        case .stop, .end: outlet.stop(.stop)
        case .kill: outlet.stop(.kill)
        case .watch(let watch): if let reason = add(watch) { watch.deliverDown(reason) }
        case .unwatch(let watch): lock.withLock { watches?.remove(watch) }
        case .link(let link):
            let maker = link.other(than: cell)
            let ended = lock.withLock { endReason }
            if ended == nil, outlet.link(LinkHandle(link, at: cell), from: ActorHandle(maker)) { return }
            if link.end() { link.deliverExit(Self.late(ended ?? .noConnection), to: maker) }
        case .unlink(let link): outlet.unlink(LinkHandle(link, at: cell))
        default: break  // only for actors that run
        }
    }

    /// Returns the reason for the DOWN if the proxy has ended.
    private func add(_ watch: Watch) -> ExitReason? {
        lock.lock()
        defer { lock.unlock() }
        if let endReason { return Self.late(endReason) }
        if watches == nil { watches = CellSideTable() }
        watches?.add(watch)
        return nil
    }

    /// The reason for a monitor or link that comes after the end. Without a connection, the original may still live.
    private static func late(_ reason: ExitReason) -> ExitReason {
        if case .noConnection = reason { .noConnection } else { .noProcess }
    }

    fileprivate func end(_ cell: ActorCell, _ reason: ExitReason) {
        lock.lock()
        endReason = endReason ?? reason
        let ended = watches.take()
        lock.unlock()
        cell.header.pointee.markTerminated()
        ended?.deliverDowns(reason)
    }
}

/// Tells the runtime the message type of a proxy or a mapped reference. Never started.
private struct RemoteActor<Message>: Behavior {
    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {}
}

extension ActorCell {
    /// Makes a cell below this one that never runs, and passes on what it gets.
    func makeStandIn<Message>(for: Message.Type, _ name: String, proxy: Proxy? = nil, mapping: Mapping? = nil)
        -> ActorCell
    {
        let cell = ActorCell(
            runtime: RemoteActor<Message>.self,
            system: owningSystem,
            parent: .passUnretained(self),
            name: name,
            options: SpawnOptions(),
            factory: nil,
            proxy: proxy,
            mapping: mapping
        )
        cell.discardUnstarted()
        cell.header.pointee.isMapped = mapping != nil
        // Relaxed: no other thread knows the cell yet.
        cell.tail.store(CellHeader.idle, ordering: .relaxed)
        cell.isStarting.store(false, ordering: .relaxed)
        cell.hasEnded.store(true, ordering: .relaxed)
        return cell
    }
}

extension ActorHandle {
    /// Makes a proxy below this root. It has no message type yet, which is enough for links.
    package func makeProxy(named name: String, _ outlet: any Outlet) -> ActorHandle {
        ActorHandle(cell.makeStandIn(for: Never.self, name, proxy: Proxy(outlet)))
    }

    /// Gives a proxy its message type. Call this at most once, before there is a reference to the proxy.
    package func bindProxy<Message>(to type: Message.Type) { cell.header.pointee.runtime = RemoteActor<Message>.self }

    /// Nil unless this is a proxy.
    package var outlet: (any Outlet)? { cell.proxy?.outlet }

    /// Notifies the proxy's monitors, groups and topics.
    package func endProxy(_ reason: ExitReason) { cell.proxy?.end(cell, reason) }

    /// Counts a message that found no space behind this proxy.
    package func recordProxyOverflow() {
        guard let count = cell.proxy?.overflows.add(1, ordering: .relaxed).newValue else { return }
        cell.system.counters.withLock { $0.overflows += 1 }
        cell.publish(.mailboxOverflowed(path: path, .rejectNewest, overflows: count))
    }
}

extension ActorRef {
    /// Like `sendWhenRoom`. Calls `willWait` before it waits for capacity on the way to another server.
    nonisolated(nonsending) package func sendWhenRoom(
        _ message: consuming sending Message,
        note: SendNote?,
        willWait: () -> Void
    )
        async throws
    {
        guard let proxy = cell.proxy, !ThreadState.current.isDiscarding else { return try await sendWhenRoom(message) }
        guard let wait = try proxy.begin(makeNode(message), note: note, cell) else { return }
        willWait()
        try await wait()
    }
}
