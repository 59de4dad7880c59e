/// What the operators of a `ClusterLife` may do next. `Sources/Internals/Simulation.md` pairs these with the manual.
package enum Procedure: String, CaseIterable, Sendable {
    case grow, shrink, replace, transfer, move, restore, recover
    case shrinkToOne = "shrink-to-one"
    case moveAll = "move-all"
    /// A member stops until `rejoin`, or until it is removed.
    case stayAway = "stay-away"
    case rejoin
    /// Adds a server that never starts.
    case addAbsent = "add-absent"
    case removeAbsent = "remove-absent"
    /// A former member starts from its disk.
    case startOldMachine = "start-old-machine"
    /// A member restarts while no lookup succeeds.
    case restartWithoutNames = "restart-without-names"

    /// Replacements are the most delicate, and need a cluster that has grown.
    package static let usual: [Procedure] =
        allCases + Array(repeating: .replace, count: 7) + Array(repeating: .grow, count: 4)
        + [.stayAway, .stayAway, .rejoin, .startOldMachine]
}
