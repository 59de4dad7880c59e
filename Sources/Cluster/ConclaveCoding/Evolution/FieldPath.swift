/// Where a stored field is, as digests that are the same in all builds.
package struct FieldPath {
    let path: UInt64
    /// The path of the record that holds the field.
    let parent: UInt64

    /// Marks a set of paths that has the results of ``StoredForm/knownPaths(in:defaults:)``.
    package static var scanMark: UInt64 { Digest.join(Digest.record, Digest.record) }

    /// Whether the builds that know the paths in `known` have removed this field.
    ///
    /// After a scan, a set says nothing about a record that the scan has not met.
    package func isRemoved(from known: Set<UInt64>) -> Bool {
        if known.contains(path) { return false }
        return !known.contains(Self.scanMark) || known.contains(Digest.join(parent, Digest.record))
    }

    /// The digest that `StoredForm.fields(of:)` has for these names of fields.
    package static func digest(of names: [[UInt8]]) -> UInt64 {
        names.reduce(Digest.root) { path, name in name.withUnsafeBytes { Digest.join(path, Digest.of($0)) } }
    }
}
