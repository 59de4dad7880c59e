/// Which children are restarted when one fails, in OTP's terms.
///
/// `ActorSystem.spawnSupervisor` has an example.
public enum SupervisionStrategy: Hashable, Sendable {
    /// Only the failed child.
    case oneForOne
    /// All children, which stop youngest first and then start in their original order.
    case oneForAll
    /// The failed child and those started after it. They stop and start in the same order as for `oneForAll`.
    case restForOne
}

/// When a parent ends because its significant children have ended.
///
/// An exit does not count if the child is restarted or the parent ordered it.
public enum AutoShutdown: Hashable, Sendable {
    /// Never, so significant children are refused.
    case never
    /// When any significant child has ended.
    case anySignificant
    /// When all significant children have ended.
    case allSignificant
}

struct SupervisionRules: Hashable, Sendable {
    var strategy = SupervisionStrategy.oneForOne
    var intensity = RestartIntensity.default
    var autoShutdown = AutoShutdown.never
    /// The children do not depend on each other: one that exceeds its own budget ends alone.
    var isDynamic = false

    var countsEachChild: Bool { intensity.budget == .perChild && strategy == .oneForOne }
    /// False with automatic shutdown, because a significant child's exit must not go unnoticed.
    var endsChildrenAlone: Bool { isDynamic && countsEachChild && autoShutdown == .never }
}

/// A child's position in the order of starts. A restarted child keeps it.
struct ChildNumber: Hashable, Comparable, Sendable {
    let value: UInt64

    init(_ value: UInt64) { self.value = value }

    static func < (a: Self, b: Self) -> Bool { a.value < b.value }
}
