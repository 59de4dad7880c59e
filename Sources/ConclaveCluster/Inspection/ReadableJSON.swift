import ConclaveCoding
import Synchronization

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Shows stored values to people.
///
/// The stored form has no types: a `Decimal` is a record with a mantissa. So a value is decoded as the type that this
/// server uses for its kind, and encoded by `JSONEncoder`. If that would hide stored fields, the stored form is shown.
struct ReadableJSON {
    private let types: [ClusterName: any DurableBehavior.Type]

    init(_ cluster: ActorCluster) {
        types = cluster.kinds.withLock { $0.compactMapValues { $0.type as? any DurableBehavior.Type } }
    }

    func state(_ stored: StoredState, of kind: ClusterName) -> (json: String, isTyped: Bool) {
        let typed = types[kind]?.readableState(stored)
        return (typed ?? DurableDirectory.json(stored.bytes), typed != nil)
    }

    func message(_ bytes: [UInt8], to kind: ClusterName) -> String {
        types[kind]?.readableMessage(bytes) ?? DurableDirectory.json(bytes)
    }
}

extension DurableBehavior {
    fileprivate static func readableState(_ stored: StoredState) -> String? {
        guard stored.version <= UInt64(clamping: version) else { return nil }
        var (form, hasOtherFields) = (StoredForm<Self>(), false)
        let value = try? form.open(stored.bytes) {
            try encodeDurable(Self(), limit: .max)
        } mayDrop: { _ in
            hasOtherFields = true
            return true
        }
        return hasOtherFields ? nil : value.flatMap { readable($0) }
    }

    fileprivate static func readableMessage(_ bytes: [UInt8]) -> String? {
        (try? WireFormat.decodeWhole(Message.self, from: bytes, context: nil, encodingContext: nil))
            .flatMap { readable($0) }
    }
}

private func readable(_ value: some Encodable) -> String? {
    let encoder = JSONEncoder()
    encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
    encoder.nonConformingFloatEncodingStrategy = .convertToString(
        positiveInfinity: "inf",
        negativeInfinity: "-inf",
        nan: "nan"
    )
    encoder.dateEncodingStrategy = .custom { date, encoder in
        guard abs(date.timeIntervalSince1970) < 1e12 else { return try date.encode(to: encoder) }
        try Date.ISO8601FormatStyle(includingFractionalSeconds: true).format(date).encode(to: encoder)
    }
    return (try? encoder.encode(value)).map { String(decoding: $0, as: UTF8.self) }
}
