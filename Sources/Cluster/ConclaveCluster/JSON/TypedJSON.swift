import ConclaveRemote
import ConclaveText

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// The JSON of the program's own types, in both directions. It runs their `Codable` code.
enum TypedJSON {
    /// How many missing fields one value may get.
    private static let additionLimit = 256

    /// - Parameter onDate: is called with each date, its text unless it is written as a number, and its encoder.
    static func text(
        of value: some Encodable,
        replies: JSONReplies? = nil,
        isOrdered: Bool = true,
        onDate: (@Sendable (Date, String?, any Encoder) -> Void)? = nil
    ) throws -> String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        encoder.nonConformingFloatEncodingStrategy = .convertToString(
            positiveInfinity: "inf",
            negativeInfinity: "-inf",
            nan: "nan"
        )
        encoder.dateEncodingStrategy = .custom { date, encoder in
            // An operator may edit this JSON and store it, so it must not round.
            let text = date.exactText
            onDate?(date, text, encoder)
            guard let text else { return try date.encode(to: encoder) }
            try text.encode(to: encoder)
        }
        encoder.userInfo[.repliesInJSON] = replies
        let json = String(decoding: try encoder.encode(value), as: UTF8.self)
        // Foundation writes a Decimal that is not a number as a bare word, which is no JSON.
        if json.utf8.contains(UInt8(ascii: "N")), json.contains("NaN") { _ = try JSONTree(parsing: Array(json.utf8)) }
        guard isOrdered, json.utf8.contains(UInt8(ascii: "[")) else { return json }
        var order = ListOrder()
        order.add(value)
        return order.sorted(json)
    }

    /// Decodes JSON, and refuses it if the type ignores one of its fields.
    ///
    /// - Parameters:
    ///   - replies: makes the replies of a message, which the JSON may leave out.
    ///   - mayDrop: whether fields may be ignored.
    ///   - defaults: has the values for missing fields.
    static func decode<Value: Codable>(
        _ type: Value.Type,
        from tree: JSONTree,
        replies: JSONReplies? = nil,
        mayDrop: Bool = false,
        dates: NumericDates = .refused,
        defaults: () -> JSONTree? = { nil }
    ) throws(ClusterError) -> Value {
        var completed = tree
        var lastMissing: DecodingError?
        for _ in 0...additionLimit {
            let value: Value
            do { value = try read(type, from: completed.text, replies: replies, dates: dates) } catch {
                let mismatched = completed.mismatchedNumber(causing: error) {
                    _ = try read(type, from: $0.text, replies: replies)
                }
                if let (path, number) = mismatched {
                    let advice = "Its type takes no fraction, or has a smaller range"
                    throw ClusterError(.invalid, "the field '\(path.excerpt)' cannot hold \(number.excerpt). \(advice)")
                }
                guard case DecodingError.keyNotFound(let key, let context) = error else {
                    // The null that stood in for a reply has met another type.
                    let isAdded = replies != nil && lastMissing?.path == (error as? DecodingError)?.path
                    throw refusal(isAdded ? lastMissing ?? error : error)
                }
                let path = context.codingPath + [key]
                let added = replies != nil ? JSONTree.null : path.reduce(defaults()) { $0?[$1.stringValue] }
                guard let next = added.flatMap({ completed.adding($0, at: path[...]) }) else { throw refusal(error) }
                completed = next
                lastMissing = error as? DecodingError
                continue
            }
            if !mayDrop { try requireAll(of: tree, in: value, replies: replies) }
            return value
        }
        throw ClusterError(.invalid, "the JSON lacks more than \(additionLimit) fields")
    }

    /// Decodes JSON without further checks.
    static func read<Value: Decodable>(
        _ type: Value.Type,
        from text: String,
        replies: JSONReplies? = nil,
        dates: NumericDates = .all
    ) throws
        -> Value
    {
        let decoder = JSONDecoder()
        decoder.nonConformingFloatDecodingStrategy = .convertFromString(
            positiveInfinity: "inf",
            negativeInfinity: "-inf",
            nan: "nan"
        )
        decoder.dateDecodingStrategy = .custom { decoder in
            guard let text = try? String(from: decoder) else {
                let date = try Date(from: decoder)
                if dates.allows(date, at: decoder.codingPath) { return date }
                let problem = NumericDates.refusal(of: date.timeIntervalSinceReferenceDate)
                throw DecodingError.dataCorrupted(.init(codingPath: decoder.codingPath, debugDescription: problem))
            }
            guard let date = Date(exactText: text) else {
                let problem = "'\(text.excerpt)' is not a date with a time zone, such as 2026-01-31T12:00:00Z"
                throw DecodingError.dataCorrupted(.init(codingPath: decoder.codingPath, debugDescription: problem))
            }
            return date
        }
        // The stored form shows bytes as a list.
        decoder.dataDecodingStrategy = .custom { decoder in
            try (try? String(from: decoder)).flatMap { Data(base64Encoded: $0) } ?? Data([UInt8](from: decoder))
        }
        decoder.userInfo[.repliesInJSON] = replies
        return try decoder.decode(type, from: Data(text.utf8))
    }

    /// Refuses JSON with a field that the value lacks. Returns the value's own JSON.
    @discardableResult
    static func requireAll(
        of tree: JSONTree,
        in value: some Encodable,
        replies: JSONReplies? = nil,
        advice: String = "Check the spelling, or remove it"
    ) throws(ClusterError) -> JSONTree {
        let kept: String
        do { kept = try text(of: value, replies: replies, isOrdered: false) } catch { throw refusal(error) }
        let own = try JSONTree(parsing: Array(kept.utf8))
        let lost = tree.paths(lostIn: own)
        guard !lost.isEmpty else { return own }
        let names = lost.map { "'\($0.excerpt)'" }.joined(separator: ", ")
        throw ClusterError(.invalid, "this server's type would not keep \(names). \(advice)")
    }

    private static func refusal(_ error: any Error) -> ClusterError {
        guard let error = error as? DecodingError else {
            return ClusterError(.invalid, "the type refuses the value: \("\(error)".printable(limitBytes: 500))")
        }
        let place = error.path.isEmpty ? "the value" : "the field '\(error.path.excerpt)'"
        let problem: String
        switch error {
        case .keyNotFound: problem = "is missing"
        case .valueNotFound: problem = "cannot be null"
        case .typeMismatch(let type, let context) where context.debugDescription.isEmpty: problem = "is no \(type)"
        case .typeMismatch(_, let context), .dataCorrupted(let context):
            let cause = context.underlyingError.map { "\($0)" } ?? context.debugDescription
            problem = "is invalid: " + String(cause.dropLast(cause.hasSuffix(".") ? 1 : 0)).printable(limitBytes: 500)
        @unknown default: problem = "is invalid"
        }
        guard error.isMismatchOfOwnType else { return ClusterError(.invalid, "\(place) \(problem)") }
        let advice = #"If it names no case of its enum, write one, as in {"pay":{"cents":5}} or {"close":{}}"#
        return ClusterError(.invalid, "\(place) \(problem). \(advice)")
    }
}

extension DecodingError {
    /// Whether a type has refused the shape of its value, as an enum does. A decoder names a scalar or a container.
    fileprivate var isMismatchOfOwnType: Bool {
        guard case .typeMismatch(let type, _) = self else { return false }
        return type is any Decodable.Type && !(type is any Numeric.Type) && type != String.self && type != Bool.self
    }

    /// Such as `items[2].price`.
    var path: String {
        let keys: [any CodingKey] =
            switch self {
            case .keyNotFound(let key, let context): context.codingPath + [key]
            case .valueNotFound(_, let context), .typeMismatch(_, let context), .dataCorrupted(let context):
                context.codingPath
            @unknown default: []
            }
        return keys.reduce("") { path, key in
            key.intValue.map { "\(path)[\($0)]" } ?? (path.isEmpty ? "" : path + ".") + key.stringValue
        }
    }
}

extension TypedJSON {
    /// Refuses JSON with a value for which the type has taken another one, as `try?` with a default does.
    static func requireValues(of tree: JSONTree, in value: some Encodable) throws {
        for field in JSONDifference.all(from: tree.text, to: try text(of: value)) {
            guard let old = field.old, let new = field.new else { continue }
            let problem =
                "this server's type would store \(new.excerpt) in '\(field.path.excerpt)', and not \(old.excerpt)"
            throw ClusterError(.invalid, "\(problem). Write the value in the form of this build")
        }
    }

    /// Gives the fields that were not edited their exact values again. JSON does not show all of some values, such as
    /// the base of a URL.
    static func keepingUnedited<Value: Codable>(of original: Value, in edited: Value) throws -> Value {
        let shown = try text(of: original)
        // A type that changes its own JSON when it is decoded does so in each turn too. The plan lists those fields.
        guard let copy = try? read(Value.self, from: shown), try text(of: copy) == shown,
            try WireFormat.contentDigest(of: copy) != WireFormat.contentDigest(of: original)
        else { return edited }
        let forms = try [original, copy, edited].map { try encodeDurable($0, limit: .max, checksProperties: false) }
        let bytes = try WireFormat.restoring(forms[0], copiedAs: forms[1], in: forms[2])
        guard let merged = try? bytes.withUnsafeBytes({ try WireFormat.decode(Value.self, from: $0, context: nil) }),
            try text(of: merged) == text(of: edited)
        else {
            let problem = "JSON does not show all of this value, so the edit would change other fields too"
            throw ClusterError(.invalid, "\(problem). Send a message instead")
        }
        return merged
    }
}
