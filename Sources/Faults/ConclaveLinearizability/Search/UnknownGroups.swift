import ConclaveCollections

/// The operations with an unknown outcome, in groups of equal effect.
///
/// Such an operation has no return, so once invoked it can stand in for any other of its group. A search therefore uses
/// each group in the order of its invocations, and only counts how many it has used.
struct UnknownGroups {
    private(set) var members: [[Int]] = []
    /// After this level, a group is retired: no order needs it any more.
    private(set) var lastLevels: [Int] = []
    private let schedule: Schedule

    /// `describe` returns an operation's effect and last level, or nil if no order needs it.
    init<Effect: Hashable>(_ schedule: Schedule, describe: (Int) -> (effect: Effect, lastLevel: Int)?) {
        self.schedule = schedule
        var groups: [Effect: Int] = [:]
        for operation in schedule.unknown {
            guard let (effect, lastLevel) = describe(operation), schedule.firstLevels[operation] <= lastLevel else {
                continue
            }
            let group = groups[effect] ?? members.count
            if group == members.count {
                groups[effect] = group
                members.append([])
                lastLevels.append(lastLevel)
            }
            members[group].append(operation)
            lastLevels[group] = max(lastLevels[group], lastLevel)
        }
    }

    var count: Int { members.count }

    /// The groups are in the order of their first invocations. Returns how many have begun.
    func begun(at level: Int) -> Int {
        members.indices.partitioningIndex { schedule.firstLevels[members[$0][0]] > level }
    }

    func isLive(_ group: Int, at level: Int) -> Bool { level <= lastLevels[group] && has(group, used: 0, at: level) }

    /// Whether another member has been invoked.
    func has(_ group: Int, used: Int, at level: Int) -> Bool {
        used < members[group].count && schedule.firstLevels[members[group][used]] <= level
    }
}

/// A count for each group of unknown operations. Most counts are zero.
struct Usage: Equatable {
    struct Entry: Equatable {
        var group: Int
        var count: Int
    }

    /// Invariant: sorted by group, and each count is above 0.
    private(set) var entries: [Entry] = []

    var total: Int { entries.reduce(0) { $0 + $1.count } }
    /// Its memory, in the unit of `Limits.configurations`.
    var size: Int { entries.count / 8 }

    subscript(group: Int) -> Int {
        get {
            let index = position(of: group)
            return index < entries.count && entries[index].group == group ? entries[index].count : 0
        }
        set {
            let index = position(of: group)
            if index < entries.count, entries[index].group == group {
                if newValue > 0 { entries[index].count = newValue } else { entries.remove(at: index) }
            } else if newValue > 0 {
                entries.insert(Entry(group: group, count: newValue), at: index)
            }
        }
    }

    mutating func raise(to other: Usage) {
        if entries.isEmpty { entries = other.entries }
        guard self != other else { return }
        for entry in other.entries where self[entry.group] < entry.count { self[entry.group] = entry.count }
    }

    /// Returns whether a count has changed.
    @discardableResult
    mutating func lower(to other: Usage) -> Bool {
        guard self != other else { return false }
        var hasChanged = false
        for entry in entries where other[entry.group] < entry.count {
            self[entry.group] = other[entry.group]
            hasChanged = true
        }
        return hasChanged
    }

    mutating func retire(_ groups: UnknownGroups, at level: Int) {
        for entry in entries where groups.lastLevels[entry.group] < level { self[entry.group] = 0 }
    }

    private func position(of group: Int) -> Int { entries.indices.partitioningIndex { entries[$0].group >= group } }
}
