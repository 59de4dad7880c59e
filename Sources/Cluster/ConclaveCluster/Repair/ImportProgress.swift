import ConclaveClusterState
import ConclaveText

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// What an import has found in its lines so far. The table keeps it between two parts, so any server can take the next.
///
/// A dry run, or the repetition of a finished import, stores only this and no states, under a separate request id.
struct ImportProgress: Codable, Sendable {
    /// Nothing is known about the lines before this one. It is above 1 only if the table has no progress.
    var firstLine = 1
    var plan = DurableRepairs.Plan()
    var quota = FieldQuota()
    var basis = RepairBasis()
    /// The part of `basis` that is the same in a dry run. A new state's bytes may differ, as in the order of a set.
    var replaced = RepairBasis()
    /// A digest of all lines.
    var content: UInt64 = 0
    var keyCount = 0
    /// The exports that begin in these lines, less those that end.
    var openExports = 0
    /// Whether a line has the key by which the table knows an earlier import with this request id.
    var hasEarlierKey = false
    /// Optional, because a stored progress may lack it.
    var droppedFields: [String]?

    private static let droppedLimit = 100

    /// Warns of each field once.
    mutating func add(dropped fields: [String], line: UInt64) {
        for field in fields.map({ $0.printable(limitBytes: 130) }) where droppedFields?.contains(field) != true {
            guard droppedFields?.count ?? 0 < Self.droppedLimit else {
                return plan.warn("the import drops more fields than these \(Self.droppedLimit)")
            }
            droppedFields = (droppedFields ?? []) + [field]
            plan.warn("the import drops the field '\(field)', first in line \(line). This build does not keep it")
        }
    }

    var encoded: [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = .sortedKeys
        return (try? [UInt8](encoder.encode(self))) ?? []
    }

    /// Nil if the bytes are empty, or have another form.
    static func decode(_ bytes: [UInt8]) -> Self? { try? JSONDecoder().decode(Self.self, from: Data(bytes)) }
}
