import Conclave
import Synchronization

/// A local actor that has an address.
final class Export: @unchecked Sendable {
    // SAFETY: the lock of `Exports` guards the variables.
    /// Never a mapped reference.
    let actor: ActorHandle
    let address: RemoteAddress
    /// The address as it travels.
    let bytes: [UInt8]
    /// The waiting sends of all sessions, also of ended ones. Relaxed: it guards no other data.
    let waitingSendCount = Atomic(0)
    /// The actor, or a mapped reference to it.
    fileprivate let reference: ActorHandle
    /// Nil while the actor is known only as the end of a link.
    @exclusivity(unchecked) fileprivate var recipient: (any Recipient)?
    /// The `Weight` that has not returned from values and from peers. Nil if the export lasts until its actor ends.
    @exclusivity(unchecked) fileprivate var weight: UInt64?
    /// The sessions that have had a proxy, each with the number by which it knows the actor.
    fileprivate var watchers: [(session: Session, number: UInt64)] = []
    fileprivate var cancelWatch: (@Sendable () -> Void)?

    fileprivate init(_ reference: ActorHandle, _ address: RemoteAddress, _ recipient: (any Recipient)?, isClaim: Bool) {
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
    private struct State {
        var byNumber: [UInt64: Export] = [:]
        var byReference: [ActorHandle: Export] = [:]
        var services: [UInt64: UInt64] = [:]
        /// Lower numbers stand for services.
        var lastNumber = UInt64(UInt8.max)
        var isClosed = false

        func find(_ number: UInt64) -> Export? { byNumber[number <= UInt8.max ? services[number] ?? number : number] }

        /// Nil unless the actor has an export.
        func complete(_ actor: ActorHandle, _ recipient: (any Recipient)?, _ isClaim: Bool) -> Export? {
            guard let export = byReference[actor] else { return nil }
            if export.recipient == nil { export.recipient = recipient }
            if let weight = export.weight {
                export.weight = isClaim && weight <= .max - Weight.issued ? weight + Weight.issued : nil
            }
            return export
        }

        /// Afterwards, only the caller uses the export's variables.
        mutating func remove(_ number: UInt64) -> Export? {
            let export = byNumber.removeValue(forKey: number)
            if let export { byReference[export.reference] = nil }
            return export
        }
    }

    private let state = Guarded(State())

    var count: Int { state.withLock { $0.byNumber.count } }

    /// May be a mapped reference.
    func actor(_ number: UInt64) -> ActorHandle? { state.withLock { $0.find(number) }?.reference }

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
            guard let export = state.byReference[actor], export.weight == nil, export.recipient != nil else {
                return nil
            }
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
            return actor.isMapped ? state.lastNumber | RemoteAddress.mappedBit : state.lastNumber
        }
        let export = Export(actor, makeAddress(number), recipient, isClaim: isClaim)
        let other: Export? = state.withLock { state in
            if state.isClosed { return export }
            if let raced = state.complete(actor, recipient, isClaim) { return raced }
            state.byReference[actor] = export
            state.byNumber[number] = export
            return nil
        }
        if let other { return other.address }
        let cancel = export.actor.watch { self.remove(number, $0) }
        if state.withLock({ ($0.byNumber[number]?.cancelWatch = cancel) == nil }) { cancel() }
        return export.address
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
