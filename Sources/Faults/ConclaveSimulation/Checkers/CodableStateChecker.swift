internal import ConclaveBytes
internal import ConclaveRaft
internal import RaftCore

#if canImport(FoundationEssentials)
    internal import FoundationEssentials
#else
    internal import Foundation
#endif

/// The same commands give the same state on every server (Raft §2). For a `CodableStateMachine` without a hash.
///
/// Equal encodings prove equal states. Different ones prove nothing, because sets and dictionaries encode in any order,
/// and a custom encoder may hide that they are sets. So the checker decodes both, and compares the values. Decoding
/// also resets all properties that are not encoded.
///
/// States are compared after each of the first 1,024 log entries, and then less and less often. States that encode to
/// more than 2 kB are also compared less often.
struct CodableStateChecker {
    private struct Sample {
        let server: NodeID
        let json: Data
        /// A custom snapshot may leave out properties that the JSON has.
        let snapshotHash: Int
    }

    /// Comparisons thin out as the state grows, so that a server encodes about this much for each command.
    private static let bytesPerCommand = 2_048

    private var samples: [Int: Sample] = [:]
    private var latestSizeBytes = 0
    private var firstEmptyState: Data?
    /// The paths of parts that do not follow from the commands, such as a server's id.
    private var localPaths: Set<String> = []

    /// Takes an empty state machine. A part in which two of them differ is local.
    mutating func started<Machine: CodableStateMachine>(_ machine: Machine) {
        guard let json = try? MachineJSON.encode(machine) else { return }
        let first = firstEmptyState ?? json
        firstEmptyState = first
        guard first != json, let one = Self.decode(Machine.self, first), let other = Self.decode(Machine.self, json)
        else { return }
        localPaths.formUnion(ValueDifference.paths(between: one, and: other))
    }

    /// `count` is the last entry that the machine has applied.
    mutating func look<Machine: CodableStateMachine>(at machine: Machine, after count: Int, of server: NodeID)
        -> String?
    {
        guard samples[count] != nil || isDue(count) else { return nil }
        let sample: Sample
        do {
            sample = try Self.sample(machine, of: server)
        } catch let error where error is UnreadableState || error is LostProperties {
            return "replicated state: after \(count) entries no snapshot of server \(server) can succeed: \(error)"
        } catch {
            // A machine's own `writeSnapshot` may fail at times. The server reports that, and tries again.
            return nil
        }
        guard let first = samples[count] else {
            samples[count] = sample
            latestSizeBytes = sample.json.count
            return nil
        }
        guard first.json != sample.json, first.snapshotHash != sample.snapshotHash,
            let path = difference(Machine.self, first.json, sample.json)
        else { return nil }
        return ReplicaStateChecker.violation(after: "\(count) entries", server, differsFrom: first.server, in: path)
    }

    /// Counts that are a power of two are due whatever the size.
    private func isDue(_ count: Int) -> Bool {
        count.nonzeroBitCount <= 1 || latestSizeBytes >> count.trailingZeroBitCount <= Self.bytesPerCommand
    }

    private static func sample(_ machine: some CodableStateMachine, of server: NodeID) throws -> Sample {
        var hasher = Hasher()
        try machine.writeSnapshot { hasher.combine(bytes: $0) }
        return Sample(server: server, json: try MachineJSON.encode(machine), snapshotHash: hasher.finalize())
    }

    private static func decode<Machine: Codable>(_ type: Machine.Type, _ json: Data) -> Machine? {
        try? MachineJSON.decodeWhole(type, json)
    }

    /// The path of a replicated part that differs.
    private mutating func difference<Machine: Codable>(_ type: Machine.Type, _ first: Data, _ second: Data) -> String? {
        guard let one = Self.decode(type, first), let other = Self.decode(type, second) else { return nil }
        return try? ValueDifference.firstPath(between: one, and: other, except: &localPaths) {
            try MachineJSON.decodeWhole(type, MachineJSON.encode($0))
        }
    }
}
