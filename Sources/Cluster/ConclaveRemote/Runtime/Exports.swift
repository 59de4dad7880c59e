import Conclave

/// A local actor that has an address.
final class Export: @unchecked Sendable {
    // SAFETY: the lock of `Exports` guards the variables.
    fileprivate let key: Exports.Key
    /// Never a mapped reference.
    let actor: ActorHandle
    let address: RemoteAddress
    /// The address as it travels.
    let bytes: [UInt8]
    /// The actor, or a mapped reference to it.
    @exclusivity(unchecked) fileprivate var reference: ActorHandle
    /// Nil while the actor is known only as the end of a link.
    @exclusivity(unchecked) fileprivate var recipient: (any Recipient)?
    /// The `Weight` that has not returned from values and from peers. Nil if the export lasts until its actor ends.
    @exclusivity(unchecked) fileprivate var weight: UInt64?
    /// The sessions that have had a proxy, each with the number by which it knows the actor.
    fileprivate var watchers: [(session: Session, number: UInt64)] = []
    fileprivate var cancelWatch: (@Sendable () -> Void)?

    fileprivate init(
        _ key: Exports.Key,
        _ reference: ActorHandle,
        _ address: RemoteAddress,
        _ recipient: (any Recipient)?,
        isClaim: Bool
    ) {
        self.key = key
        actor = reference.resolved
        self.reference = reference
        self.address = address
        self.recipient = recipient
        bytes = address.bytes
        weight = isClaim ? Weight.issued : nil
    }
}

/// The local actors that have an address. An export lasts until its actor ends, or until all its weight has returned.
final class Exports: Sendable {
    /// What has one address.
    enum Key: Hashable {
        case reference(ActorHandle)
        /// The mapped references with one message type that an actor is registered with, one after the other.
        case name([UInt8], ActorHandle, messageType: ObjectIdentifier)
    }

    private struct State {
        var byNumber: [UInt64: Export] = [:]
        var byKey: [Key: Export] = [:]
        var services: [UInt64: UInt64] = [:]
        /// Lower numbers stand for services.
        var lastNumber = UInt64(UInt8.max)
        var isClosed = false

        func find(_ number: UInt64) -> Export? { byNumber[number <= UInt8.max ? services[number] ?? number : number] }

        /// Nil unless the key has an export.
        func complete(_ key: Key, _ recipient: (any Recipient)?, _ isClaim: Bool) -> Export? {
            guard let export = byKey[key] else { return nil }
            if export.recipient == nil { export.recipient = recipient }
            if let weight = export.weight {
                export.weight = isClaim && weight <= .max - Weight.issued ? weight + Weight.issued : nil
            }
            return export
        }

        /// Afterwards, only the caller uses the export's variables.
        mutating func remove(_ number: UInt64) -> Export? {
            let export = byNumber.removeValue(forKey: number)
            if let export { byKey[export.key] = nil }
            return export
        }
    }

    private let state = Guarded(State())

    var count: Int { state.withLock { $0.byNumber.count } }

    /// May be a mapped reference.
    func actor(_ number: UInt64) -> ActorHandle? { state.withLock { $0.find(number)?.reference } }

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
            guard let export = state.byKey[.reference(actor)], export.weight == nil, export.recipient != nil else {
                return nil
            }
            return export.bytes
        }
    }

    func serve(_ export: UInt64, as service: UInt8) { state.withLock { $0.services[UInt64(service)] = export } }

    /// Returns the key's address. Calls `makeAddress` if it has none.
    func add(
        _ actor: ActorHandle,
        _ recipient: (any Recipient)?,
        as key: Key,
        isClaim: Bool,
        makeAddress: (UInt64) -> RemoteAddress
    ) -> RemoteAddress {
        if let known = state.withLock({ $0.complete(key, recipient, isClaim) }) { return known.address }
        let number = state.withLock { state in
            state.lastNumber += 1
            return state.lastNumber
        }
        let export = Export(key, actor, makeAddress(number), recipient, isClaim: isClaim)
        let other: Export? = state.withLock { state in
            if state.isClosed { return export }
            if let raced = state.complete(key, recipient, isClaim) { return raced }
            state.byKey[key] = export
            state.byNumber[number] = export
            return nil
        }
        if let other { return other.address }
        let cancel = export.actor.watch { self.remove(number, $0) }
        if state.withLock({ ($0.byNumber[number]?.cancelWatch = cancel) == nil }) { cancel() }
        return export.address
    }

    /// Lets further messages for the export pass through another mapped reference of its actor.
    func redirect<Message: Codable>(_ number: UInt64, to actor: ActorRef<Message>) {
        let (reference, recipient) = (ActorHandle(actor), ExportedActor(actor))
        // The earlier mapping is destroyed outside the lock.
        _ = state.withLock { state -> (ActorHandle, (any Recipient)?)? in
            guard let export = state.byNumber[number] else { return nil }
            return (exchange(&export.reference, with: reference), exchange(&export.recipient, with: recipient))
        }
    }

    /// Lets the export last until its actor ends.
    func keep(_ number: UInt64) { state.withLock { $0.byNumber[number]?.weight = nil } }

    /// Takes back weight, and removes the export if that was the last. Ignores more weight than was issued.
    func release(_ number: UInt64, weight returned: UInt64) {
        let unused: Export? = state.withLock { state in
            guard let export = state.byNumber[number], let weight = export.weight, returned <= weight else {
                return nil
            }
            export.weight = weight - returned
            return weight == returned ? state.remove(number) : nil
        }
        unused?.cancelWatch?()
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
