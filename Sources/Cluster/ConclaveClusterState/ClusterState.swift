import RaftCore

/// Who owns which name and singleton. A pure value that every server replicates.
package struct ClusterState: Equatable, Sendable {
    // The limits decide what a command does. A change needs a new `machineVersion` and new commands.
    package static let serverLimit = 9
    package static let nameLimit = 1_000_000
    package static let singletonLimit = 1000
    /// Keeps epochs far below `DurableLimit.number`.
    package static let latestRestoreTime = Microseconds(count: 1 << 58)

    /// The last epoch or token. Both come from this counter, so each is higher than all before it.
    private(set) var counter: UInt64 = 0
    package private(set) var ownership = Ownership()
    /// Invariant: each epoch has a membership.
    package private(set) var names: [ClusterName: NameBinding] = [:]
    /// An estimate of the memory that `names` takes.
    package private(set) var nameBytes = 0

    package init() {}

    package mutating func apply(_ command: ClusterCommand) -> ClusterAnswer {
        switch command {
        case .join(let server, let process, let lease, let mayVote):
            guard ownership.membership(of: server) == nil else { return .stale }
            guard ownership.memberships.count < Self.serverLimit else { return .full }
            let epoch = next()
            ownership.memberships.append(
                MembershipEntry(
                    server: server,
                    process: process,
                    epoch: epoch,
                    leaseNanoseconds: lease,
                    mayVote: mayVote
                )
            )
            return .done
        case .suspend(let epoch): return change(epoch, to: .suspended)
        case .retire(let epoch): return change(epoch, to: .retiring)
        case .evict(let epoch): return ownership.membership(epoch: epoch)?.phase == .suspended ? end(epoch) : .stale
        case .leave(let epoch): return end(epoch)
        case .register(let name, let epoch, let ticket, let address):
            return admit(ticket, of: epoch) ? register(name, epoch, address) : .stale
        case .release(let name, let epoch, let ticket):
            guard admit(ticket, of: epoch) else { return .stale }
            if names[name]?.epoch == epoch { unbind(name) }
            return .done
        case .offer(let name, let epoch): return offer(name, epoch)
        case .started(let name, let token, let address):
            guard isOwned(name, token: token) else { return .stale }
            ownership.singletons[name]?.address = address
            return .done
        case .resign(let name, let token):
            guard isOwned(name, token: token) else { return .stale }
            place(name)
            return .done
        case .passOn(let name, let token):
            guard isOwned(name, token: token) else { return .stale }
            place(name, inTurn: true)
            return .done
        case .restored(let time): return skipTokens(restoredAt: time)
        }
    }

    package func answer(_ query: ClusterQuery) -> ClusterAnswer {
        switch query {
        case .membership(let server): ownership.membership(of: server).map { .membership($0) } ?? .absent
        case .name(let bytes): ClusterName(bytes: bytes).flatMap { names[$0] }.map { .bound($0) } ?? .absent
        case .durable: .done
        }
    }

    private mutating func next() -> UInt64 {
        counter += 1
        return counter
    }

    /// Passes the tokens that the old cluster has granted since the backup.
    ///
    /// A cluster grants less than one token per microsecond, so no counter overtakes the time of day. A fixed step
    /// would repeat the tokens of an earlier restore of the same backup, and is only for a clock that is behind.
    private mutating func skipTokens(restoredAt time: Microseconds) -> ClusterAnswer {
        guard ownership.restoreTime != time else { return .stale }
        ownership.restoreTime = time
        counter = time.count > counter ? time.count : counter + 1 << 32
        return .done
    }

    // MARK: Memberships

    private func unsuspendedIndex(of epoch: UInt64) -> Int? {
        ownership.memberships.firstIndex { $0.epoch == epoch && $0.phase != .suspended }
    }

    private mutating func change(_ epoch: UInt64, to phase: MembershipEntry.Phase) -> ClusterAnswer {
        guard let index = unsuspendedIndex(of: epoch) else { return .stale }
        ownership.memberships[index].phase = phase
        return .done
    }

    private mutating func end(_ epoch: UInt64) -> ClusterAnswer {
        guard ownership.membership(epoch: epoch) != nil else { return .stale }
        ownership.memberships.removeAll { $0.epoch == epoch }
        for name in names.compactMap({ $0.value.epoch == epoch ? $0.key : nil }) { unbind(name) }
        for (name, placement) in ownership.singletons.sorted(by: { $0.key < $1.key }) {
            let others = placement.candidates.filter { $0 != epoch }
            ownership.singletons[name]?.candidates = others
            if others.isEmpty { ownership.singletons[name] = nil } else if placement.owner == epoch { place(name) }
        }
        return .done
    }

    // MARK: Names

    private mutating func admit(_ ticket: UInt64, of epoch: UInt64) -> Bool {
        guard let index = unsuspendedIndex(of: epoch), ticket > ownership.memberships[index].lastTicket else {
            return false
        }
        ownership.memberships[index].lastTicket = ticket
        return true
    }

    private mutating func register(_ name: ClusterName, _ epoch: UInt64, _ address: StoredAddress) -> ClusterAnswer {
        if let binding = names[name], let holder = ownership.membership(epoch: binding.epoch) {
            return binding.epoch == epoch && binding.address == address ? .bound(binding) : .taken(by: holder.server)
        }
        guard names.count < Self.nameLimit else { return .full }
        let binding = NameBinding(epoch: epoch, token: next(), address: address)
        bind(name, binding)
        return .bound(binding)
    }

    private mutating func bind(_ name: ClusterName, _ binding: NameBinding) {
        names[name] = binding
        nameBytes += Self.sizeBytes(name, binding)
    }

    private mutating func unbind(_ name: ClusterName) {
        if let binding = names.removeValue(forKey: name) { nameBytes -= Self.sizeBytes(name, binding) }
        names.shrinkIfSparse()
    }

    private static func sizeBytes(_ name: ClusterName, _ binding: NameBinding) -> Int {
        MemoryCost.slot(NameBinding.self, for: name) + MemoryCost.array(binding.address.count)
    }

    // MARK: Singletons

    private func isOwned(_ name: ClusterName, token: UInt64) -> Bool {
        ownership.singletons[name].map { $0.owner != nil && $0.token == token } ?? false
    }

    private mutating func offer(_ name: ClusterName, _ epoch: UInt64) -> ClusterAnswer {
        guard ownership.membership(epoch: epoch)?.phase == .active else { return .stale }
        guard ownership.singletons[name] != nil || ownership.singletons.count < Self.singletonLimit else {
            return .full
        }
        var placement = ownership.singletons[name] ?? Placement(candidates: [])
        placement.candidates = (placement.candidates.filter { $0 != epoch } + [epoch]).sorted()
        ownership.singletons[name] = placement
        if placement.owner == nil { place(name) }
        return .done
    }

    /// Gives a singleton that no longer runs to the best candidate or to the next in turn, with a new token.
    private mutating func place(_ name: ClusterName, inTurn: Bool = false) {
        guard var placement = ownership.singletons[name] else { return }
        placement.owner =
            inTurn
            ? ownership.nextOwner(among: placement.candidates, after: placement.owner)
            : ownership.bestOwner(among: placement.candidates, avoiding: placement.owner)
        placement.address = []
        if placement.owner != nil { placement.token = next() }
        ownership.singletons[name] = placement
    }
}

// MARK: - Snapshots

extension ClusterState {
    private static let format: UInt8 = 1
    private static let chunkBytes = 1 << 16

    /// Writes the format, the counter, and then one record for each membership, singleton and name. Equal states give
    /// equal bytes.
    package func write(_ emit: ([UInt8]) throws -> Void) rethrows {
        var writer = FieldWriter()
        writer.put(byte: Self.format)
        writer.put(counter)
        if let time = ownership.restoreTime {
            writer.put(code: ClusterRecordCode.restoreTime)
            writer.put(time.count)
        }
        for membership in ownership.memberships {
            writer.put(code: ClusterRecordCode.membership)
            writer.put(membership)
        }
        for (name, placement) in ownership.singletons.sorted(by: { $0.key < $1.key }) {
            writer.put(code: ClusterRecordCode.singleton)
            writer.put(name)
            writer.put(NameBinding(epoch: placement.owner ?? 0, token: placement.token, address: placement.address))
            writer.put(byte: UInt8(placement.candidates.count))
            for epoch in placement.candidates { writer.put(epoch) }
        }
        for (name, binding) in names.sorted(by: { $0.key < $1.key }) {
            writer.put(code: ClusterRecordCode.name)
            writer.put(name)
            writer.put(binding)
            if writer.bytes.count >= Self.chunkBytes { try emit(exchange(&writer, with: FieldWriter()).bytes) }
        }
        writer.put(code: ClusterRecordCode.end)
        try emit(writer.bytes)
    }

    init(decoding bytes: [UInt8]) throws(UnreadableClusterData) {
        self.init()
        var from = FieldReader(bytes[...])
        guard try from.byte() == Self.format else { throw UnreadableClusterData() }
        counter = try from.number()
        try from.require(counter < 1 << 63)
        while case let code = try from.code(ClusterRecordCode.self), code != .end { try readRecord(code, &from) }
        try from.require(from.isAtEnd)
    }

    private mutating func readRecord(_ code: ClusterRecordCode, _ from: inout FieldReader) throws(UnreadableClusterData)
    {
        switch code {
        case .end: break
        case .membership:
            ownership.memberships.append(try from.membership())
            try from.require(ownership.memberships.count <= Self.serverLimit)
        case .singleton:
            let name = try from.name()
            let owner = try from.binding()
            var placement = Placement(candidates: [], token: owner.token, address: owner.address)
            if owner.epoch != 0 { placement.owner = owner.epoch }
            for _ in 0..<(try from.byte()) { placement.candidates.append(try from.number()) }
            try from.require((1...Self.serverLimit).contains(placement.candidates.count))
            ownership.singletons[name] = placement
        case .name:
            let name = try from.name()
            let binding = try from.binding()
            try from.require(names[name] == nil && ownership.membership(epoch: binding.epoch) != nil)
            bind(name, binding)
        case .restoreTime: ownership.restoreTime = try from.restoreTime()
        }
    }
}
