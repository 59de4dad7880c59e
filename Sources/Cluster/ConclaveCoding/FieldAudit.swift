/// Collects what a type makes of the fields of one stored value, so that a check can explain a turn's decision.
///
/// A field is named by its path, such as `items.colour`. Positions in lists and keys of dictionaries add no step.
package final class FieldAudit {
    /// Why the type cannot decode the value.
    package struct Mismatch {
        /// Nil if the error names no field. It includes the keys of dictionaries.
        package let field: String?
        package let cause: String
        /// If the field is missing: the names that its record has. One of them may be its old name.
        package let neighbours: [String]?
    }

    package internal(set) var mismatch: Mismatch?
    /// The fields that the type neither reads nor writes, and may not drop.
    package internal(set) var unknown: [String] = []
    /// Whether one of them is in an element of a list or set.
    package internal(set) var hasUnknownInElements = false
    /// False if no change of the value can keep them.
    package internal(set) var canKeepUnknown = true
    /// The fields that have a value, and that the type drops.
    package internal(set) var dropped: [String] = []
    /// Whether the type also has a field that the writer did not know, or has caught the error of a dropped field.
    package internal(set) var mayReplaceDropped = false
    /// Whether `init(from:)` has caught the error of an unknown or a dropped field.
    package internal(set) var hasCaughtErrors = false
    /// The fields that come from the defaults.
    package internal(set) var defaulted: [String] = []
    var dictionaryPaths: Set<UInt64> = []

    package init() {}

    func noteFailure(_ error: any Error, in bytes: [UInt8]) {
        var path: [any CodingKey] = []
        var neighbours: [String]?
        switch (error as? CodingFailure)?.underlying as? DecodingError {
        case .keyNotFound(let key, let context)?:
            path = context.codingPath + [key]
            neighbours = Self.names(at: context.codingPath, in: bytes)
        case .typeMismatch(_, let context)?, .valueNotFound(_, let context)?, .dataCorrupted(let context)?:
            path = context.codingPath
        default: break
        }
        let field = path.filter { ($0 as? PathKey)?.intValue == nil }.map(\.stringValue).joined(separator: ".")
        mismatch = Mismatch(field: field.isEmpty ? nil : field, cause: "\(error)", neighbours: neighbours)
    }

    func noteDecoding(of bytes: [UInt8], _ log: ReadLog, added: [[[UInt8]]]) {
        defaulted = added.map { $0.map { String(decoding: $0, as: UTF8.self) }.joined(separator: ".") }
        if !log.dictionaries.isEmpty { dictionaryPaths = Survey(bytes, log).dictionaryPaths }
    }

    func noteUnknown(_ values: [Survey.Unread], in survey: Survey) {
        let fields = survey.fields(of: values)
        unknown = Set(fields.map(\.name)).sorted()
        if values.contains(where: { $0.kind == .failed }) { hasCaughtErrors = true }
        hasUnknownInElements = fields.contains(where: \.isInElement)
    }

    func noteDropped(_ values: [Survey.Unread], in survey: Survey, lacksFields: Bool) {
        let values = values.filter { survey.bytes[$0.offset] != Tag.null }
        dropped = Set(survey.fields(of: values).map(\.name)).sorted()
        hasCaughtErrors = values.contains { $0.kind == .failed }
        mayReplaceDropped = hasCaughtErrors || (lacksFields && !values.isEmpty)
    }

    /// The names in the record at `path`.
    private static func names(at path: [any CodingKey], in bytes: [UInt8]) -> [String] {
        bytes.withUnsafeBytes { bytes in
            guard let input = try? WireBytes(checking: bytes) else { return [] }
            var children = input.children(at: 0, isDictionary: true)
            for key in path {
                let step = children.enumerated().first { index, child in
                    (child.field.map(input.name) ?? String(index)) == key.stringValue
                }
                guard let step else { return [] }
                children = input.children(at: step.element.offset, isDictionary: true)
            }
            return children.compactMap { $0.field.map(input.name) }
        }
    }
}

extension Survey {
    /// One for each path among `values`.
    fileprivate func fields(of values: [Unread]) -> [(name: String, isInElement: Bool)] {
        var paths = Set<UInt64>()
        return bytes.withUnsafeBytes { bytes in
            values.filter { paths.insert($0.path).inserted }.map { field(at: $0.offset, WireBytes(checked: bytes)) }
        }
    }

    private func field(at target: Int, _ input: WireBytes) -> (name: String, isInElement: Bool) {
        var names: [String] = []
        var isInElement = false
        var offset = 0
        while offset != target,
            let child = input.children(at: offset, isDictionary: true).last(where: { $0.offset <= target })
        {
            if let field = child.field {
                if !marks[offset].contains(.dictionary) { names.append(input.name(of: field)) }
            } else if !marks[offset].contains(.pairs) {
                isInElement = true
            }
            offset = child.offset
        }
        return (names.isEmpty ? "self" : names.joined(separator: "."), isInElement)
    }
}
