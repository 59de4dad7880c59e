import Conclave

/// The local actors that have an address. An entry lasts until its actor ends, unless its address is never used.
final class Exports: Sendable {
    struct Export {
        let actor: ActorHandle
        let address: RemoteAddress
        /// Nil while the actor is known only as the end of a link.
        var recipient: (any Recipient)?
    }

    private struct Entry {
        var export: Export
        /// How often the address is in values that may still be sent. Nil once it is in use.
        var claims: Int?
        /// The sessions that have a proxy, each with the number by which it knows the actor.
        var watchers: [(session: Session, number: UInt64)] = []
        var cancelWatch: (@Sendable () -> Void)?
    }

    private struct State {
        var entries: [UInt64: Entry] = [:]
        var numbers: [ActorHandle: UInt64] = [:]
        var services: [UInt64: UInt64] = [:]
        /// Lower numbers stand for services.
        var lastNumber = UInt64(UInt8.max)
        var isClosed = false

        func resolve(_ number: UInt64) -> UInt64 { number <= UInt8.max ? services[number] ?? number : number }

        /// Nil unless the actor has an entry.
        mutating func complete(_ actor: ActorHandle, _ recipient: (any Recipient)?, _ isClaim: Bool) -> RemoteAddress? {
            guard let number = numbers[actor], let export = entries[number]?.export else { return nil }
            if export.recipient == nil { entries[number]?.export.recipient = recipient }
            if let claims = entries[number]?.claims { entries[number]?.claims = isClaim ? claims + 1 : nil }
            return export.address
        }

        mutating func remove(_ number: UInt64) -> Entry? {
            let entry = entries.removeValue(forKey: number)
            if let entry { numbers[entry.export.actor] = nil }
            return entry
        }
    }

    private let state = Guarded(State())

    var count: Int { state.withLock { $0.entries.count } }

    func find(_ number: UInt64) -> Export? { state.withLock { $0.entries[$0.resolve(number)]?.export } }

    func serve(_ export: UInt64, as service: UInt8) { state.withLock { $0.services[UInt64(service)] = export } }

    /// Returns the actor's address. Calls `makeAddress` if it has none.
    func add(_ actor: ActorHandle, _ recipient: (any Recipient)?, isClaim: Bool, makeAddress: (UInt64) -> RemoteAddress)
        -> RemoteAddress
    {
        if let known = state.withLock({ $0.complete(actor, recipient, isClaim) }) { return known }
        let number = state.withLock { state in
            state.lastNumber += 1
            return state.lastNumber
        }
        let address = makeAddress(number)
        let other: RemoteAddress? = state.withLock { state in
            if state.isClosed { return address }
            if let raced = state.complete(actor, recipient, isClaim) { return raced }
            state.numbers[actor] = number
            let export = Export(actor: actor, address: address, recipient: recipient)
            state.entries[number] = Entry(export: export, claims: isClaim ? 1 : nil)
            return nil
        }
        if let other { return other }
        let cancel = actor.watch { self.remove(number, $0) }
        if state.withLock({ ($0.entries[number]?.cancelWatch = cancel) == nil }) { cancel() }
        return address
    }

    /// Keeps the claimed entries until their actors end, or else removes those that nothing else needs.
    func endClaims(_ numbers: [UInt64], keeping isKept: Bool) {
        for number in numbers {
            let unused: Entry? = state.withLock { state in
                guard let claims = state.entries[number]?.claims else { return nil }
                state.entries[number]?.claims = isKept ? nil : claims - 1
                return !isKept && claims == 1 ? state.remove(number) : nil
            }
            unused?.cancelWatch?()
        }
    }

    /// Sends `session` a DOWN when the actor ends, after everything that the actor has sent.
    func watch(_ number: UInt64, for session: Session) {
        let replaced: [(session: Session, number: UInt64)]? = state.withLock { state in
            let export = state.resolve(number)
            guard let watchers = state.entries[export]?.watchers else { return nil }
            // A peer has one session at a time, so its earlier entry is out of date.
            let others = watchers.filter { $0.session.server != session.server || $0.number != number }
            state.entries[export]?.watchers = others + [(session, number)]
            return watchers
        }
        if replaced == nil { session.post(.down(export: number, .noProcess), .afterAll) }
    }

    private func remove(_ number: UInt64, _ reason: ExitReason) {
        guard let entry = state.withLock({ $0.remove(number) }), !entry.watchers.isEmpty else { return }
        let reason = reason.traveling
        for (session, number) in entry.watchers {
            session.post(.down(export: number, reason), .after(entry.export.actor))
        }
    }

    func close() {
        let closed = state.withLock { state in
            defer { state = State(lastNumber: state.lastNumber, isClosed: true) }
            return state
        }
        for entry in closed.entries.inOrder { entry.cancelWatch?() }
    }
}

extension Dictionary where Key: Comparable {
    /// The values by key. The order of a dictionary differs between runs, so it must decide nothing.
    var inOrder: [Value] { sorted { $0.key < $1.key }.map(\.value) }
}
