import ConclaveClusterState
import ConclaveCoding

// The fields that an import or a replacement loses. Finding them runs the program's code.
extension DurableBehavior {
    static func requireListed(_ lost: [String], lostBy subject: @autoclosure () -> String) throws(ClusterError) {
        let refused = lost.filter { !FieldRule(removed: removedFields, isOlder: true).lists($0) }
        guard !refused.isEmpty else { return }
        let problem = FieldTexts.loss(ofUnlisted: refused)
        throw ClusterError(.incompatible, "\(subject()) \(problem). \(FieldTexts.remedy(forUnlisted: refused))")
    }

    /// The fields of the JSON that the type does not read, or forgets to write. `value` comes from that JSON.
    static func fields(of tree: JSONTree, lostIn value: Self) throws -> [String] {
        func ownJSON() throws -> JSONTree { try JSONTree(parsing: Array(TypedJSON.text(of: value).utf8)) }
        let own = try encodeDurable(value, as: "a durable actor's state", limit: .max)
        guard let bytes = try? encoded(tree), let found = audit(ofJSON: bytes, written: (value, own)) else {
            // The type reads this JSON in a way of its own, so only the result shows what it keeps.
            return try tree.paths(lostIn: ownJSON()).map { $0.replacing("[]", with: "") }
        }
        guard !found.overwritten.isEmpty else { return found.lost }
        // JSON does not say which fields its writer has derived. Such a field gets the same value again.
        let written = try audit(ofJSON: encoded(ownJSON()))?.overwritten ?? [:]
        return Set(found.lost).union(found.overwritten.filter { written[$0.key] != $0.value }.keys).sorted()
    }

    /// The fields of `old` that the type does not know, and that `new` lacks.
    ///
    /// - Parameter mayOpen: whether to decode `old`, so that a field that `init(from:)` converts is no loss.
    static func fields(of old: StoredState, lostIn new: StoredState, mayOpen: Bool) throws -> [String] {
        let lost = try StoredForm<Self>.fields(of: old.bytes, unknownIn: new.bytes) {
            try encodeDurable(Self(), limit: .max)
        }
        guard !lost.isEmpty, mayOpen, let found = audit(ofBytes: old.bytes) else { return lost }
        return lost.filter(Set(found.dropped).contains)
    }

    private static func encoded(_ tree: JSONTree) throws -> [UInt8] {
        try encodeDurable(EncodedJSON(tree: tree), as: "a durable actor's state", limit: .max)
    }

    /// Reads encoded JSON as a turn reads a stored state.
    private static func audit(ofJSON bytes: [UInt8], written: StoredForm<Self>.Written? = nil) -> FieldAudit? {
        audit(ofBytes: bytes, written: written) { type, scalar in try? TypedJSON.read(type, from: untypedJSON(scalar)) }
    }

    /// Each unread field counts as dropped. Nil if the type cannot decode the bytes.
    private static func audit(
        ofBytes bytes: [UInt8],
        written: StoredForm<Self>.Written? = nil,
        readScalar: ScalarReader? = nil
    ) -> FieldAudit? {
        let audit = FieldAudit(readScalar: readScalar)
        var form = StoredForm<Self>()
        let defaults = { try encodeDurable(Self(), limit: .max) }
        let value = try? form.open(
            bytes,
            rule: .droppingAll,
            willRewrite: false,
            audit: audit,
            defaults: defaults,
            written: { _ in written }
        )
        return value == nil ? nil : audit
    }
}

/// Encodes the values of JSON, without a type.
private struct EncodedJSON: Encodable {
    let tree: JSONTree

    func encode(to encoder: any Encoder) throws {
        var value = encoder.singleValueContainer()
        switch tree {
        case .string(let text): try value.encode(text)
        case .array(let elements): try value.encode(elements.map(Self.init))
        case .object(let members): try value.encode(Dictionary(members.map { ($0, Self(tree: $1)) }) { $1 })
        case .word(let word):
            if let flag = Bool(word) { return try value.encode(flag) }
            if let integer = Int128(word) { return try value.encode(integer) }
            if let number = Double(word) { return try value.encode(number) }
            try value.encodeNil()
        }
    }
}
