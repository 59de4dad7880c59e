internal import ConclaveCollections
internal import Synchronization

/// A directory that maps each name to one actor, which may have several names.
///
/// ```swift
/// let treasury = try system.spawn { Account() }
/// try system.registry.register("treasury", treasury)
/// system.registry.lookup("treasury", of: Account.Message.self)?.send(.deposit(100))
/// ```
///
/// An actor keeps its names when it is restarted. When the actor ends, its names are freed before any monitor is
/// notified.
///
/// **Looking up and sending are two steps.** If the actor ends in between, a message becomes a dead letter and an ask
/// fails with `noProcess`. A reference never changes to another actor with the same name.
public final class Registry: @unchecked Sendable {
    // SAFETY: `entries` and `groups` are only accessed under `lock`, so they need no exclusivity checks.

    @usableFromInline typealias Shared = any AnyObject & Sendable

    private struct Entry {
        let cell: ActorCell
        let watch: Watch
        /// False until the actor that took the name has started.
        var isVisible: Bool
        /// A `NamedAgent`, if the actor is an agent.
        let agent: Shared?
    }
    private struct GroupKey: Hashable {
        let name: String
        let message: ObjectIdentifier
    }

    /// A named group retains itself while it has members, and its topic does while it has subscribers.
    private struct NamedGroup {
        weak var group: Shared?
        /// It may outlive the group.
        weak var changes: Shared?
    }

    /// The names in each shard's cache. Further ones are slower to look up, and take no more memory.
    private static var cacheLimit: Int { 3000 }
    /// About what an empty group takes.
    private static var groupBytes: Int { 512 }

    /// Caches what `lookup` has found.
    private let lock = ShardedLock(cache: [String: (cell: ActorCell, messageType: Any.Type)]())
    @exclusivity(unchecked) private var entries: [String: Entry] = [:]
    @exclusivity(unchecked) private var groups: [GroupKey: NamedGroup] = [:]

    init() {}

    /// Gives `actor` a name; to name itself, an actor uses `Context.register`.
    ///
    /// If the actor has the name through another reference with the same message type, such as an earlier result of
    /// `ActorRef.mapping`, lookups return `actor` from now on. The name is visible at once, even if `actor` is still
    /// starting.
    ///
    /// - Throws: `RegistryError.nameTaken` if another actor has the name, `ended` if the actor has ended.
    public func register<Message>(_ name: String, _ actor: ActorRef<Message>) throws(RegistryError) {
        if ThreadState.current.isDiscarding { throw .ended }
        try add(name, actor.cell, isVisible: true)
    }

    /// Removes a name from the actor that has it, if any.
    public func unregister(_ name: String) {
        if ThreadState.current.isDiscarding { return }
        change(name) { entries.removeValue(forKey: name) }?.watch.cancel()
    }

    /// Returns the actor with this name, or nil if no actor has it or the message type differs.
    public func lookup<Message>(_ name: String, of message: Message.Type = Message.self) -> ActorRef<Message>? {
        defer { SimulatedEffect.record(.shares) }
        let cell: ActorCell? = lock.read { cache in
            if let found = cache[name] { return found.messageType == message ? found.cell : nil }
            guard let entry = entries[name], entry.isVisible else { return nil }
            let type = entry.cell.header.pointee.runtime.messageType
            if cache.count < Self.cacheLimit { cache[name] = (entry.cell, type) }
            return type == message ? entry.cell : nil
        }
        guard let cell else { return nil }
        return ActorRef(cell)
    }

    /// An agent's name is visible at once.
    @usableFromInline
    func anyAgent(_ name: String) -> Shared? {
        defer { SimulatedEffect.record(.shares) }
        return lock.read { _ in entries[name]?.agent }
    }

    /// All names, sorted.
    public var names: [String] { lock.read { _ in entries }.filter(\.value.isVisible).keys.sorted() }

    /// Returns the group with this name and message type, which is created on first use.
    ///
    /// A group takes no memory once it has no members, no subscribers of its changes, and no references.
    @inlinable
    public func group<Message>(_ name: String, of message: Message.Type = Message.self) -> Group<Message> {
        unsafeDowncast(findGroup(name, message) ?? addGroup(name, of: message), to: Group<Message>.self)
    }

    @usableFromInline
    func findGroup(_ name: String, _ message: Any.Type) -> Shared? {
        let key = GroupKey(name: name, message: ObjectIdentifier(message))
        return lock.read { _ in groups[key]?.group }
    }

    @usableFromInline
    func addGroup<Message>(_ name: String, of message: Message.Type) -> Shared {
        let key = GroupKey(name: name, message: ObjectIdentifier(message))
        return lock.write {
            if let group = groups[key]?.group { return group }
            let changes =
                groups[key]?.changes.map { unsafeDowncast($0, to: Topic<GroupChange<Message>>.self) }
                ?? Topic(whenFreed: { [weak self] in self?.removeGroup(key) })
            let group = Group(changes: changes, keepsItself: true)
            groups[key] = NamedGroup(group: group, changes: changes)
            return group
        }
    }

    private func removeGroup(_ key: GroupKey) {
        // Another thread may have made a new group with this name. Its topic is released outside the lock.
        _ = lock.write { () -> Shared? in
            if let changes = groups[key]?.changes { return changes }
            groups[key] = nil
            groups.shrinkIfSparse()
            return nil
        }
        MemoryReturn.recordFreed(bytes: Self.groupBytes)
    }

    // MARK: Adding and removing

    func add(_ name: String, _ cell: ActorCell, isVisible: Bool, agent: Shared? = nil) throws(RegistryError) {
        defer { SimulatedEffect.record(.shares) }
        // If the actor ends during or after this check, the watch below removes the name.
        if cell.isKnownToHaveEnded { throw .ended }
        let watch = CallbackWatch(target: cell, comesFirst: true) { [weak self, unowned cell] _ in
            _ = self?.remove(name, cell)
        }
        let (previous, isAdded) = change(name) {
            let previous = entries[name]
            if let holder = previous?.cell, holder === cell || !holder.isInterchangeable(with: cell) {
                return (previous, false)
            }
            let isVisible = isVisible || previous?.isVisible == true
            entries[name] = Entry(cell: cell, watch: watch, isVisible: isVisible, agent: agent)
            return (previous, true)
        }
        if previous?.cell === cell { return }
        guard isAdded else { throw .nameTaken(name) }
        previous?.watch.cancel()
        watch.begin()
    }

    private func change<Result>(_ name: String, _ body: () -> Result) -> Result {
        // The entry retains a cached actor, so this releases none under the lock.
        lock.write(invalidate: { if !$0.isEmpty { $0[name] = nil } }, body)
    }

    /// Makes names visible after the actor that took them has started.
    func show(_ names: [String], of cell: ActorCell) {
        lock.write { for name in names where entries[name]?.cell === cell { entries[name]?.isVisible = true } }
    }

    /// Removes names after the start of the actor that took them has failed.
    func withdraw(_ names: [String], of cell: ActorCell) {
        for name in names { remove(name, cell)?.watch.cancel() }
    }

    /// Returns the entry, so that it is released outside the lock: that may run a `deinit`.
    private func remove(_ name: String, _ cell: ActorCell) -> Entry? {
        change(name) { entries[name]?.cell === cell ? entries.removeValue(forKey: name) : nil }
    }
}

/// Why an actor was not registered.
public enum RegistryError: Error, Hashable {
    /// Another actor has the name.
    case nameTaken(String)
    /// The actor has ended.
    case ended
}

extension RegistryError: CustomStringConvertible {
    /// A human-readable description.
    public var description: String {
        switch self {
        case .nameTaken(let name): "the name \"\(name)\" is registered by another actor"
        case .ended: "the actor has ended"
        }
    }
}

extension Context {
    /// Registers this actor under `name`, unless it already has that name.
    ///
    /// ```swift
    /// try context.register("treasury")
    /// ```
    ///
    /// A name taken in `started` can be looked up once the start has succeeded.
    ///
    /// - Throws: `RegistryError.nameTaken` if another actor has the name.
    public func register(_ name: String) throws {
        if try call({ try $0.register(name) }) == nil { throw RegistryError.ended }
    }
}

extension ActorCell {
    /// Whether both references lead to the same actor and take the same messages.
    fileprivate func isInterchangeable(with other: ActorCell) -> Bool {
        resolved === other.resolved && header.pointee.runtime.messageType == other.header.pointee.runtime.messageType
    }

    fileprivate func register(_ name: String) throws(RegistryError) {
        let isStarting = self.isStarting.load(ordering: .relaxed)  // relaxed: the caller has the scheduling right
        try system.registry.add(name, self, isVisible: !isStarting)
        if isStarting { ensureSideTable().reservedNames.append(name) }
    }

    func showReservedNames() {
        guard let sideTable, !sideTable.reservedNames.isEmpty else { return }
        system.registry.show(exchange(&sideTable.reservedNames, with: []), of: self)
    }

    func withdrawReservedNames() {
        guard let sideTable, !sideTable.reservedNames.isEmpty else { return }
        system.registry.withdraw(exchange(&sideTable.reservedNames, with: []), of: self)
    }
}
