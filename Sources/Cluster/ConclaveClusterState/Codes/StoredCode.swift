/// A byte that says which fields follow it. Internals/Formats.md lists the fields of the stored codes.
///
/// Logs, snapshots and servers of other releases have these raw values. Never change or reuse one.
protocol StoredCode: RawRepresentable<UInt8> {}

extension FieldWriter {
    mutating func put(code: some StoredCode) { put(byte: code.rawValue) }
}

extension FieldReader {
    /// Throws if the next byte is not a code of this set.
    mutating func code<Code: StoredCode>(_: Code.Type) throws(UnreadableClusterData) -> Code {
        guard let code = Code(rawValue: try byte()) else { throw UnreadableClusterData() }
        return code
    }
}
