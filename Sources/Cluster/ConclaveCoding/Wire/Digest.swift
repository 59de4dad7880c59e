import ConclaveBytes

/// Hashes that are the same in all processes and builds. They are stored, so they must never change.
enum Digest {
    /// The path of the whole value.
    static var root: UInt64 { 0 }
    /// The step of a path to any element of a list or dictionary.
    static var element: UInt64 { 1 }
    /// The step of a path that stands for a record itself, as opposed to its fields.
    static var record: UInt64 { .max }

    static func of(_ bytes: UnsafeRawBufferPointer) -> UInt64 {
        var hash = FNV1a()
        hash.add(bytes)
        return hash.value
    }

    /// Depends on the order of its arguments. The last steps are those of SplitMix64.
    static func join(_ first: UInt64, _ second: UInt64) -> UInt64 {
        var hash = (first &+ 1) &* 0x9E37_79B9_7F4A_7C15 &+ second
        hash = (hash ^ hash >> 30) &* 0xBF58_476D_1CE4_E5B9
        hash = (hash ^ hash >> 27) &* 0x94D0_49BB_1331_11EB
        return hash ^ hash >> 31
    }

    /// A field's name. A payload without a label counts by its rank in `payloads`, which a new field does not change.
    static func name(_ name: UnsafeRawBufferPointer, payloads: UInt64) -> UInt64 {
        guard payloads != 0, let position = Payloads.position(named: name) else { return of(name) }
        return join(element, UInt64(Payloads.rank(of: position, in: payloads)))
    }
}

/// A type whose values count as nil in ``WireFormat/contentDigest(of:)``.
package protocol OmittedFromDigest {}

private protocol AnySet {}
private protocol AnyDictionary {}
extension Set: AnySet {}
extension Dictionary: AnyDictionary {}

/// What the bytes of a list or record do not show. For a digest, it is written as the last element or field.
enum OrderMark: String, CaseIterable {
    case set = "\0set", dictionary = "\0dictionary", compact = "\0compact"

    init?(of type: Any.Type) {
        switch type {
        case is any AnySet.Type: self = .set
        case is any AnyDictionary.Type: self = .dictionary
        case is any CompactCodable.Type: self = .compact
        default: return nil
        }
    }

    init?(at offset: Int, in input: WireBytes) {
        guard input[offset] == Tag.string, case let text = input[input.content(at: offset)], text.first == 0,
            let mark = Self.allCases.first(where: { $0.rawValue.utf8.elementsEqual(text) })
        else { return nil }
        self = mark
    }

    func append(to part: Int, in draft: Draft) throws {
        let kind = draft.parts[part].kind
        if kind == .list || kind == .record { try draft.put(rawValue, in: part, name: kind == .list ? nil : rawValue) }
    }
}

extension WireFormat {
    /// A digest of the enum case in `bytes`, and of the cases nested in it. It is 0 for all other bytes.
    ///
    /// A nested case is the first payload without a label, or else the first payload, if that has the form of an enum.
    package static func caseDigest(of bytes: [UInt8]) -> UInt64 {
        bytes.withUnsafeBytes { bytes in
            guard let input = try? WireBytes(checking: bytes) else { return 0 }
            var digest = Digest.root
            var next = input.enumCase(at: 0)
            while let field = next {
                digest = Digest.join(digest, Digest.of(input[field.name]))
                var (first, unlabelled): (Int?, Int?)
                input.forEachWrittenField(at: Int(field.value)) { payload in
                    guard input[Int(payload.value)] != Tag.null else { return }
                    if first == nil { first = Int(payload.value) }
                    if unlabelled == nil && Payloads.position(named: input[payload.name]) != nil {
                        unlabelled = Int(payload.value)
                    }
                }
                next = unlabelled.flatMap(input.enumCase) ?? first.flatMap(input.enumCase)
            }
            return digest
        }
    }

    /// A digest that ignores nil fields, and the order of fields, sets and dictionaries. Throws a ``CodingFailure``.
    package static func contentDigest(of value: some Encodable) throws -> UInt64 {
        var bytes: [UInt8] = []
        try encode(value, into: &bytes, context: nil, for: .digest)
        return bytes.withUnsafeBytes { WireBytes(checked: $0).contentDigest(at: 0) }
    }
}

extension WireBytes {
    func enumCase(at offset: Int) -> Field? {
        guard self[offset] == Tag.record, case let content = content(at: offset), !content.isEmpty else { return nil }
        let field = field(at: content.lowerBound)
        return self[Int(field.value)] == Tag.record && end(at: Int(field.value)) == content.upperBound ? field : nil
    }

    func contentDigest(at offset: Int) -> UInt64 {
        switch self[offset] {
        case Tag.list: return listDigest(at: offset)
        case Tag.record:
            var last: Int?
            forEachWrittenField(at: offset) { last = Int($0.value) }
            let isDictionary = last.flatMap { OrderMark(at: $0, in: self) } == .dictionary
            let payloads = isDictionary ? 0 : Payloads.scan(offset, in: self).written
            var sum: UInt64 = 0
            forEachWrittenField(at: offset) { field in
                guard isDictionary || self[Int(field.value)] != Tag.null else { return }
                sum &+= Digest.join(
                    Digest.name(self[field.name], payloads: payloads),
                    contentDigest(at: Int(field.value))
                )
            }
            return Digest.join(UInt64(Tag.record), sum)
        default: return Digest.of(self[offset..<end(at: offset)])
        }
    }

    private func listDigest(at offset: Int) -> UInt64 {
        var elements: [Int] = []
        forEachElement(at: offset) { elements.append($0) }
        let mark = elements.last.flatMap { OrderMark(at: $0, in: self) }
        if mark != nil { elements.removeLast() }
        while mark == .compact, let last = elements.last, self[last] == Tag.null { elements.removeLast() }
        // The order counts within a group, but not among the groups.
        let groupSize = mark == .set ? 1 : mark == .dictionary ? 2 : max(1, elements.count)
        var sum: UInt64 = 0
        for start in stride(from: 0, to: elements.count, by: groupSize) {
            sum &+= elements[start...].prefix(groupSize).reduce(0) { Digest.join($0, contentDigest(at: $1)) }
        }
        return Digest.join(UInt64(Tag.list), sum)
    }
}
