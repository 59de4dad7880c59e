#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// The values of a type's `init()`, field by field, as digests that are the same in all processes and builds.
///
/// A *record* has two marks for each field: one says that the field's value is recorded, and one stands for that value.
/// The first value stays, so the order in which builds have added their marks need not be stored.
///
/// The order of a list does not count, because a type may encode a set as an array.
package struct InitialValue: Sendable {
    private struct Field: Sendable {
        let name: String
        /// The sum over all elements that have this field.
        var digest: UInt64 = 0
    }

    /// Further fields are neither recorded nor compared.
    private static var mostFields: Int { 512 }
    /// A default with two equally likely values passes as constant once in 2^32 comparisons.
    private static var sampleCount: Int { 32 }

    /// When the first value was made.
    private let sampledAt = Date().timeIntervalSince1970
    /// By path. It lacks the fields that are known to vary, such as `UUID()`.
    private var fields: [UInt64: Field] = [:]

    /// Has no fields.
    package init() {}

    /// Calls `make` twice. It has no fields if the value cannot be encoded, which each turn reports.
    package init(of make: () -> some Encodable) {
        fields = Self.fields(of: make())
        removeVarying(make)
        for path in fields.keys.sorted().dropFirst(Self.mostFields) { fields[path] = nil }
    }

    /// The marks for the fields that `record` lacks.
    package func marks(missingFrom record: Set<UInt64>) -> Set<UInt64> {
        let new = fields.filter { !record.contains(Self.mark($0.key)) }
        return Set(new.flatMap { [Self.mark($0.key), Self.mark($0.key, $0.value.digest)] })
    }

    /// Whether `record` has another value for a field. That field may still turn out to vary.
    package func differs(from record: Set<UInt64>) -> Bool { fields.contains { Self.differs($0, $1, from: record) } }

    /// The constant fields for which `record` has another value. Sorted. It calls `make` only if one differs.
    ///
    /// A field is constant only if it has kept its value for a second, because it may count whole seconds.
    ///
    /// - Parameter wait: blocks for the rest of that second.
    package mutating func changedFields(
        since record: Set<UInt64>,
        of make: () -> some Encodable,
        wait: (Duration) -> Void
    ) -> [String] {
        for sample in 1...Self.sampleCount {
            guard differs(from: record) else { return [] }
            if sample == Self.sampleCount, case let age = Date().timeIntervalSince1970 - sampledAt,
                (0..<1).contains(age)
            {
                wait(.seconds(1 - age))
            }
            removeVarying(make)
        }
        return Set(fields.filter { Self.differs($0, $1, from: record) }.map(\.value.name)).sorted()
    }

    private mutating func removeVarying(_ make: () -> some Encodable) {
        let other = Self.fields(of: make())
        fields = fields.filter { other[$0.key]?.digest == $0.value.digest }
    }

    private static func differs(_ path: UInt64, _ field: Field, from record: Set<UInt64>) -> Bool {
        record.contains(mark(path)) && !record.contains(mark(path, field.digest))
    }

    // The marks are stored, so neither they nor the digests below may ever change.
    private static func mark(_ path: UInt64) -> UInt64 { Digest.join(path, Digest.record - 1) }
    private static func mark(_ path: UInt64, _ digest: UInt64) -> UInt64 { Digest.join(mark(path), digest) }

    private static func fields(of value: some Encodable) -> [UInt64: Field] {
        guard let bytes = try? WireFormat.bytes(of: value, for: .describing) else { return [:] }
        return bytes.withUnsafeBytes { bytes in
            var walk = Walk(input: WireBytes(checked: bytes))
            walk.visit(0, Digest.root, name: nil, keys: 0)
            for path in walk.clockPaths { walk.fields[path] = nil }
            return walk.fields
        }
    }

    /// Recognizes a reading of the clock, which may be too coarse to differ between two calls of `init()`.
    private struct Present {
        private static var daySeconds: Double { 86_400 }

        private let now = Date()

        /// As a `Date`, or in seconds or milliseconds since 1970.
        func includes(_ number: Double) -> Bool {
            let unix = now.timeIntervalSince1970
            let distances = [number - now.timeIntervalSinceReferenceDate, number - unix, number / 1000 - unix]
            return distances.contains { abs($0) < 2 * Self.daySeconds }
        }

        /// As a text that begins with a date of ISO 8601.
        func includes(_ text: UnsafeRawBufferPointer) -> Bool {
            guard text.count >= 10, text[4] == UInt8(ascii: "-") else { return false }
            let offsets: [Double] = [-Self.daySeconds, 0, Self.daySeconds]
            return offsets.contains { text.starts(with: now.addingTimeInterval($0).ISO8601Format().utf8.prefix(10)) }
        }
    }

    private struct Walk {
        let input: WireBytes
        let present = Present()
        var fields: [UInt64: Field] = [:]
        var clockPaths: Set<UInt64> = []

        /// - Parameter keys: A digest of the keys of the dictionaries around the value.
        mutating func visit(_ offset: Int, _ path: UInt64, name: String?, keys: UInt64) {
            let tag = input[offset]
            guard tag >= Tag.list else {
                let number = WireValue(at: offset, in: input).exactDouble
                if let number, present.includes(number) { clockPaths.insert(path) }
                if tag == Tag.string, present.includes(input[input.content(at: offset)]) { clockPaths.insert(path) }
                return add(number?.bitPattern ?? input.contentDigest(at: offset), path, name, keys)
            }
            var children = input.children(at: offset, isDictionary: false)
            let mark = children.lazy.compactMap { [input] in OrderMark(at: $0.offset, in: input) }.last
            children.removeAll { [input] in OrderMark(at: $0.offset, in: input) != nil }
            // A struct and a compact value may gain fields, so their size does not count.
            guard mark == .compact || (tag == Tag.record && mark == nil) else {
                add(Digest.join(Digest.element, UInt64(children.count)), path, name, keys)
                return visit(children, arePairs: mark == .dictionary && tag == Tag.list, path, name, keys)
            }
            add(UInt64(tag), path, name, keys)
            if let field = input.enumCase(at: offset) {
                add(Digest.of(input[field.name]), Digest.join(path, Digest.record), name, keys)
            }
            for child in children {
                let inner = child.field.map { (name.map { $0 + "." } ?? "") + input.name(of: $0) }
                visit(child.offset, Digest.join(path, child.name), name: inner ?? name, keys: keys)
            }
        }

        private mutating func visit(
            _ elements: [WireBytes.Child],
            arePairs: Bool,
            _ path: UInt64,
            _ name: String?,
            _ keys: UInt64
        ) {
            for (index, element) in elements.enumerated() where !arePairs || index % 2 == 1 {
                let key =
                    arePairs
                    ? input.contentDigest(at: elements[index - 1].offset)
                    : element.field.map { Digest.of(input[$0.name]) }
                let inner = key.map { Digest.join(keys, $0) } ?? keys
                visit(element.offset, Digest.join(path, Digest.element), name: name, keys: inner)
            }
        }

        private mutating func add(_ digest: UInt64, _ path: UInt64, _ name: String?, _ keys: UInt64) {
            fields[path, default: Field(name: name ?? "self")].digest &+= Digest.join(keys, digest)
        }
    }
}
