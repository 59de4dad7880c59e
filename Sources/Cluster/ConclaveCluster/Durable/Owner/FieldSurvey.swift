import Conclave
import ConclaveCoding

/// Stable digests of the paths of a type's fields, sorted, at least one and at most 1,024.
///
/// These are the fields that the value of `init()` shows, including nil optionals.
func declaredFields<Actor: DurableBehavior>(of: Actor.Type) -> [UInt64] {
    Array(StoredForm.fields(of: Actor()).prefix(1024))
}

/// Finds the fields that a build knows at every depth, by decoding the stored states of lower versions.
///
/// The value of `init()` does not show the fields inside an empty collection or a nil. Calling `init(from:)` with
/// invented values would, but it may trap.
struct FieldSurvey<Actor: DurableBehavior>: Sendable {
    /// Leaves room in the cluster's record for the fields of later builds.
    private static var mostPaths: Int { DurableLimit.fields * 3 / 4 }

    private(set) var paths: Set<UInt64>
    private let defaults: [UInt8]

    /// Nil if the value of `init()` cannot be stored, or has too many fields to record.
    init?() {
        guard let defaults = try? encodeDurable(Actor(), as: "a durable actor's state", limit: .max),
            let own = try? StoredForm<Actor>.knownPaths(in: defaults, defaults: { defaults })
        else { return nil }
        self.defaults = defaults
        paths = own.union(declaredFields(of: Actor.self) + [FieldPath.surveyMark])
        guard paths.count <= DurableLimit.fields else { return nil }
    }

    /// Adds all paths of a state or none, because a record's path stands for all its fields.
    mutating func add(_ stored: StoredState) {
        guard stored.version < Actor.version,
            let known = try? StoredForm<Actor>.knownPaths(in: stored.bytes, defaults: { defaults })
        else { return }
        let new = known.subtracting(paths)
        if paths.count + new.count <= Self.mostPaths { paths.formUnion(new) }
    }
}

extension ActorCluster {
    /// The result of a survey of a kind. Empty if the cluster has one for this version, or if this server has stopped.
    ///
    /// A state whose decoding traps or hangs ends the survey early. Otherwise one idle key would stop every server.
    func surveyFields<Actor: DurableBehavior>(of: Actor.Type, kind: ClusterName) async -> Set<UInt64> {
        guard let shards = await unsurveyedStates(of: kind, version: UInt64(Actor.version)),
            var survey = FieldSurvey<Actor>()
        else { return [] }
        let hasOlderStates = shards.contains { $0.values.contains { $0.version < Actor.version } }
        guard hasOlderStates else { return survey.paths }
        do {
            for shard in shards {
                // Sorted, so that a simulation repeats.
                var rest = shard.keys.sorted().compactMap { shard[$0] }[...]
                while !rest.isEmpty, !parts.isStopped {
                    let states = rest.prefix(256)
                    rest.removeFirst(states.count)
                    survey = try await parts.isolated(for: .surveys) { [survey] in
                        var survey = survey
                        for stored in states { survey.add(stored) }
                        return survey
                    }
                }
            }
        } catch {
            let text = "decoding an older state of \(kind) has trapped or hung. Fields that were not surveyed are kept"
            if !parts.isStopped { parts.log(.warning, text, printed: true) }
        }
        return parts.isStopped ? [] : survey.paths
    }

    /// Waits for a majority. Returns the states by shard, or nil if no survey is needed.
    private func unsurveyedStates(of kind: ClusterName, version: UInt64) async -> [[ClusterName: StoredState]]? {
        while !parts.isStopped {
            do {
                return try await durableActors.read(.nanoseconds(parts.times.lease)) { table in
                    if table.map.kinds[kind]?.fields[version]?.contains(FieldPath.surveyMark) == true { return nil }
                    return (0..<ShardID.count).compactMap { table.shards[ShardID(kind: kind, index: $0)]?.states }
                }
            } catch {
                guard (try? await system.clock.sleep(for: .nanoseconds(parts.times.tick))) != nil else { return nil }
            }
        }
        return nil
    }
}
