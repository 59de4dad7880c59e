// What the checks for lost properties and ignored fields need. The usual value passes each without an allocation.

package import ConclaveBytes

extension WireFormat {
    /// Like ``encode(_:into:limit:context:)``. Returns false if the value has a `CodedForm` that may be incomplete.
    package static func encodeAndLookUpForms<T: Encodable>(
        _ value: T,
        into output: inout [UInt8],
        limit: Int,
        context: AnyObject?
    ) throws -> Bool {
        var isComplete = false
        try Draft.with(limit: min(limit, maximumSizeBytes), context: context, for: .transport) { draft in
            draft.completeType = T.self
            do {
                try draft.put(value, in: Draft.root, name: nil)
                try draft.finish(into: &output)
            } catch {
                throw draft.explain(error)
            }
            isComplete = draft.completeType != nil
        }
        return isComplete
    }

    /// Encodes and decodes a value, and fills in the keys that its types ask for.
    package static func copy<T: Codable>(of value: T, context: AnyObject?, asked: AskedKeys) throws -> T {
        var bytes: [UInt8] = []
        try encode(value, into: &bytes, limit: .max, context: context)
        return try decode(T.self, from: bytes, context: context, log: ReadLog(findsPairs: false, asked: asked))
    }

    /// Like ``decode(_:from:context:)``. Returns nil unless the type reads all values that are not nil, in their order.
    package static func decodeIfReadInOrder<T: Decodable>(
        _ type: T.Type,
        from bytes: UnsafeRawBufferPointer,
        context: AnyObject?
    ) throws -> T? {
        let reading = Reading(try WireBytes(checking: bytes), context: context, log: nil)
        let value = try reading.run(type)
        return reading.readsInOrder == reading.input.countValues(at: 0) ? .some(value) : .none
    }
}

extension WireBytes {
    /// Counts the value at `offset` and all values in it, except nils.
    func countValues(at offset: Int) -> Int {
        var count = 1
        switch self[offset] {
        case Tag.null: return 0
        case Tag.list: forEachElement(at: offset) { count += countValues(at: $0) }
        case Tag.record: forEachWrittenField(at: offset) { count += countValues(at: Int($0.value)) }
        default: break
        }
        return count
    }
}
