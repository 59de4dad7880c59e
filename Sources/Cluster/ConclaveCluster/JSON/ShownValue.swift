import ConclaveClusterState
import ConclaveCoding
import Synchronization

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// A stored value as JSON for people. Making one runs the `Codable` code of the value's type.
package struct ShownValue: Sendable {
    let json: String
    /// False if the type would hide or add fields. The JSON is then the stored form, with the type's dates and order.
    let isTyped: Bool
    fileprivate let hasDates: Bool

    /// Nil if the type cannot read a message or a job.
    init?(_ bytes: [UInt8], as type: (some Codable).Type) {
        let audit = FieldAudit()
        if let value = try? WireFormat.decodeWhole(type, from: bytes, context: nil, encodingContext: nil, audit: audit)
        {
            self.init(value, stored: audit.hasCaughtErrors ? bytes : nil)
        } else if let value = try? bytes.withUnsafeBytes({ try WireFormat.decode(type, from: $0, context: nil) }) {
            self.init(value, stored: bytes)
        } else {
            return nil
        }
    }

    /// - Parameter stored: the bytes to show in place of the value, if the two differ.
    init?(_ value: some Encodable, stored: [UInt8]?, isOrdered: Bool = true) {
        let foundDate = Mutex(false)
        let typed = try? TypedJSON.text(of: value, isOrdered: isOrdered && stored == nil) { _, text, _ in
            if text != nil { foundDate.withLock { $0 = true } }
        }
        guard let typed else { return nil }
        json = stored.map { TypeHints(of: value).json($0) } ?? typed
        isTyped = stored == nil
        hasDates = foundDate.withLock { $0 }
    }
}

/// A job's checkpoint. No server knows its type, so one with dates is stored together with its JSON.
struct StoredCheckpoint {
    /// No encoded value starts with it. The value and the JSON follow as blobs.
    private static let mark: UInt8 = 0xFF
    /// Each `Date` is stored after this tag.
    private static let tagOfDouble: UInt8 = 0xA4

    let bytes: [UInt8]
    private var text: [UInt8] = []

    init(_ value: some Encodable, bytes: [UInt8]) {
        self.bytes = bytes
        guard bytes.contains(Self.tagOfDouble), let shown = ShownValue(value, stored: nil, isOrdered: false),
            shown.hasDates,
            bytes.count + shown.json.utf8.count + 16 <= JobLimit.checkpointBytes
        else { return }
        text = Array(shown.json.utf8)
    }

    init(_ encoded: [UInt8]) {
        var from = FieldReader(encoded.dropFirst())
        if encoded.first == Self.mark, let bytes = try? from.blob(), let text = try? from.blob() {
            self.bytes = bytes
            self.text = text
        } else {
            bytes = encoded
        }
    }

    var encoded: [UInt8] {
        guard !text.isEmpty else { return bytes }
        var writer = FieldWriter()
        writer.put(byte: Self.mark)
        writer.put(blob: bytes)
        writer.put(blob: text)
        return writer.bytes
    }

    var json: String { text.isEmpty ? untypedJSON(bytes) : String(decoding: text, as: UTF8.self) }
}

extension Date {
    /// In ISO 8601, with milliseconds. Nil if it is more than 30,000 years away.
    var isoText: String? {
        abs(timeIntervalSince1970) < 1e12 ? Date.ISO8601FormatStyle(includingFractionalSeconds: true).format(self) : nil
    }
}

/// A time of day in ISO 8601.
func isoText(_ date: Microseconds) -> String { Date(microseconds: date).isoText ?? "never" }
