/// Looks up children for group restarts without searching the list. Guarded by its `ChildTable`.
struct GroupIndex {
    private let strategy: SupervisionStrategy
    /// The live children, without those that are dismissed. Not retained: the table holds the reference to each.
    var live: [ChildNumber: Unmanaged<ActorCell>] = [:]
    /// Children that ended normally and are not restarted on their own, but with their group.
    private(set) var ended: [ChildNumber: EndedChild] = [:]
    private var endedNames: [String: ChildNumber] = [:]
    /// The live child that was last moved to the position of its first start.
    var moved: Unmanaged<ActorCell>?
    /// Children that wait for a restart, and whose report the parent has not handled yet.
    var reporting: [ObjectIdentifier: ChildNumber] = [:]
    /// A copy of `SupervisionState.pending`.
    var pending = SupervisionState.Pending()

    init(_ strategy: SupervisionStrategy) { self.strategy = strategy }

    /// Whether a sibling's end is about to make the parent stop this child and start it again.
    func isRestarting(_ child: ChildNumber) -> Bool {
        func includesChild(_ cause: ChildNumber) -> Bool { strategy == .oneForAll || cause < child }
        return pending.stopping?.contains(child) == true || pending.firstWaiting.map(includesChild) == true
            || reporting.values.contains(where: includesChild)
    }

    mutating func add(_ child: EndedChild) {
        ended[child.number] = child
        if let name = child.name { endedNames[name] = child.number }
    }

    mutating func takeEnded(_ number: ChildNumber) -> EndedChild? {
        guard let child = ended.removeValue(forKey: number) else { return nil }
        if let name = child.name { endedNames[name] = nil }
        return child
    }

    mutating func takeEnded(_ name: String) -> EndedChild? { endedNames[name].flatMap { takeEnded($0) } }

    mutating func takeAllEnded() -> [ChildNumber: EndedChild] {
        endedNames = [:]
        return exchange(&ended, with: [:])
    }

    /// Called when the child is no longer live, or is about to get another number.
    mutating func forget(_ child: ActorCell) {
        live[child.number] = nil
        if moved?.toOpaque() == Unmanaged.passUnretained(child).toOpaque() { moved = nil }
    }
}

struct EndedChild: @unchecked Sendable {
    // SAFETY: a value; the factory is `Sendable` whatever it makes.
    var number: ChildNumber
    let name: String?
    let options: SpawnOptions
    let runtime: any BehaviorRuntime.Type
    let factory: AnyObject
}
