import Conclave

/// A local actor that has an address.
final class Export: @unchecked Sendable {
    // SAFETY: the lock of `Exports` guards the variables.
    let actor: ActorHandle
    let address: RemoteAddress
    /// The address as it travels.
    let bytes: [UInt8]
    /// Nil while the actor is known only as the end of a link.
    @exclusivity(unchecked) fileprivate var recipient: (any Recipient)?
    /// How often the address is in values that may still be sent. Nil once it is in use.
    @exclusivity(unchecked) fileprivate var claims: Int?
    /// The sessions that have a proxy, each with the number by which it knows the actor.
    fileprivate var watchers: [(session: Session, number: UInt64)] = []
    fileprivate var cancelWatch: (@Sendable () -> Void)?

    fileprivate init(_ actor: ActorHandle, _ address: RemoteAddress, _ recipient: (any Recipient)?, isClaim: Bool) {
        self.actor = actor
        self.address = address
        self.recipient = recipient
        bytes = address.bytes
        claims = isClaim ? 1 : nil
    }
}

/// The local actors that have an address. An export lasts until its actor ends, unless its address is never used.
final class Exports: Sendable {
    private struct State {
        var byNumber: [UInt64: Export] = [:]
        var byActor: [ActorHandle: Export] = [:]
        var services: [UInt64: UInt64] = [:]
        /// Lower numbers stand for services.
        var lastNumber = UInt64(UInt8.max)
        var isClosed = false

        func find(_ number: UInt64) -> Export? { byNumber[number <= UInt8.max ? services[number] ?? number : number] }

        /// Nil unless the actor has an export.
        func complete(_ actor: ActorHandle, _ recipient: (any Recipient)?, _ isClaim: Bool) -> Export? {
            guard let export = byActor[actor] else { return nil }
            if export.recipient == nil { export.recipient = recipient }
            if let claims = export.claims { export.claims = isClaim ? claims + 1 : nil }
            return export
        }

        /// Afterwards, only the caller uses the export's variables.
        mutating func remove(_ number: UInt64) -> Export? {
            let export = byNumber.removeValue(forKey: number)
            if let export { byActor[export.actor] = nil }
            return export
        }
    }

    private let state = Guarded(State())

    var count: Int { state.withLock { $0.byNumber.count } }

    func actor(_ number: UInt64) -> ActorHandle? { state.withLock { $0.find(number) }?.actor }

    /// Nil unless the actor takes messages from peers.
    func find(_ number: UInt64) -> (export: Export, recipient: any Recipient)? {
        state.withLock { state in
            guard let export = state.find(number), let recipient = export.recipient else { return nil }
            return (export, recipient)
        }
    }

    /// The actor's address, if sending it changes nothing here.
    func bytesInUse(of actor: ActorHandle) -> [UInt8]? {
        state.withLock { state in
            guard let export = state.byActor[actor], export.claims == nil, export.recipient != nil else { return nil }
            return export.bytes
        }
    }

    func serve(_ export: UInt64, as service: UInt8) { state.withLock { $0.services[UInt64(service)] = export } }

    /// Returns the actor's address. Calls `makeAddress` if it has none.
    func add(_ actor: ActorHandle, _ recipient: (any Recipient)?, isClaim: Bool, makeAddress: (UInt64) -> RemoteAddress)
        -> RemoteAddress
    {
        if let known = state.withLock({ $0.complete(actor, recipient, isClaim) }) { return known.address }
        let number = state.withLock { state in
            state.lastNumber += 1
            return state.lastNumber
        }
        let export = Export(actor, makeAddress(number), recipient, isClaim: isClaim)
        let other: Export? = state.withLock { state in
            if state.isClosed { return export }
            if let raced = state.complete(actor, recipient, isClaim) { return raced }
            state.byActor[actor] = export
            state.byNumber[number] = export
            return nil
        }
        if let other { return other.address }
        let cancel = actor.watch { self.remove(number, $0) }
        if state.withLock({ ($0.byNumber[number]?.cancelWatch = cancel) == nil }) { cancel() }
        return export.address
    }

    /// Keeps the claimed exports until their actors end, or else removes those that nothing else needs.
    func endClaims(_ numbers: [UInt64], keeping isKept: Bool) {
        for number in numbers {
            let unused: Export? = state.withLock { state in
                guard let export = state.byNumber[number], let claims = export.claims else { return nil }
                export.claims = isKept ? nil : claims - 1
                return !isKept && claims == 1 ? state.remove(number) : nil
            }
            unused?.cancelWatch?()
        }
    }

    /// Sends `session` a DOWN when the actor ends, after everything that the actor has sent.
    func watch(_ number: UInt64, for session: Session) {
        let replaced: [(session: Session, number: UInt64)]? = state.withLock { state in
            guard let export = state.find(number) else { return nil }
            // A peer has one session at a time, so its earlier entry is out of date.
            let others = export.watchers.filter { $0.session.server != session.server || $0.number != number }
            return exchange(&export.watchers, with: others + [(session, number)])
        }
        if replaced == nil { session.post(.down(export: number, .noProcess), .afterAll) }
    }

    private func remove(_ number: UInt64, _ reason: ExitReason) {
        guard let export = state.withLock({ $0.remove(number) }), !export.watchers.isEmpty else { return }
        for (session, number) in export.watchers {
            session.post(.down(export: number, reason.mapError(session.pack)), .after(export.actor))
        }
    }

    func close() {
        let closed = state.withLock { state in
            defer { state = State(lastNumber: state.lastNumber, isClosed: true) }
            return state
        }
        for export in closed.byNumber.inOrder { export.cancelWatch?() }
    }
}

extension Dictionary where Key: Comparable {
    /// The values by key. The order of a dictionary differs between runs, so it must decide nothing.
    var inOrder: [Value] { sorted { $0.key < $1.key }.map(\.value) }
}
