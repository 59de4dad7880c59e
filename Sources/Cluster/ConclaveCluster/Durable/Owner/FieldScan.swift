import Conclave
import ConclaveClusterState
import ConclaveCoding

/// Finds the fields that a build knows at every depth, by decoding the stored states of lower versions.
///
/// The value of `init()` does not show the fields inside an empty collection or a nil. Calling `init(from:)` with
/// invented values would, but it may trap.
struct FieldScan<Actor: DurableBehavior>: Sendable {
    /// Leaves space in the cluster's record for the fields of later builds.
    private static var mostPaths: Int { DurableLimit.fields * 3 / 4 }
    /// The maximum number of decodings in one call of `add`.
    private static var mostDecodings: Int { 256 }
    /// This many states are decoded even if they have no new path.
    private static var sampleCount: Int { 128 }

    private(set) var paths: Set<UInt64>
    /// Whether `add` has passed a state without decoding it.
    private(set) var hasSkipped = false
    private var met = StoredPaths()
    private var decodedCount = 0
    private let defaults: [UInt8]

    /// Nil if the value of `init()` cannot be stored, or has too many fields to record.
    init?() {
        guard let defaults = try? encodeDurable(Actor(), as: "a durable actor's state", limit: .max),
            let own = try? StoredForm<Actor>.knownPaths(in: defaults, defaults: { defaults })
        else { return nil }
        self.defaults = defaults
        paths = own.union(declaredFields(of: Actor.self))
        // Three marks follow.
        guard paths.count + 3 <= DurableLimit.fields else { return nil }
    }

    /// Scans the first of these states, and returns their number.
    ///
    /// - Parameter skips: whether to leave out a state whose stored paths have all been met.
    mutating func add(_ states: [StoredState], skips: Bool) -> Int {
        let limit = decodedCount + Self.mostDecodings
        for (index, stored) in states.enumerated() {
            guard decodedCount < limit else { return index }
            if skips, decodedCount >= Self.sampleCount, met.cover(stored.bytes) {
                hasSkipped = true
            } else {
                add(stored)
            }
        }
        return states.count
    }

    /// Adds all paths of a state or none, because a record's path stands for all its fields.
    ///
    /// A build of this version has stored each field of a state of this version, so all of them count.
    private mutating func add(_ stored: StoredState) {
        decodedCount += 1
        let defaults = defaults
        let known = try? StoredForm<Actor>.knownPaths(
            in: stored.bytes,
            defaults: { defaults },
            adding: &met,
            includesUnread: stored.version == UInt64(Actor.version)
        )
        guard let known else { return }
        let new = known.subtracting(paths)
        if paths.count + new.count <= Self.mostPaths { paths.formUnion(new) }
    }
}
