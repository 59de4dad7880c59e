/// Where a stored field is, as a digest that is the same in all builds.
package enum FieldPath {
    /// The digest that `StoredForm.fields(of:)` has for these names of fields.
    package static func digest(of names: [[UInt8]]) -> UInt64 {
        names.reduce(Digest.root) { path, name in name.withUnsafeBytes { Digest.join(path, Digest.of($0)) } }
    }

    /// A digest that is the path of no field. It is stored, so it must never change.
    package static var unused: UInt64 { Digest.join(Digest.record, Digest.record) }
}
