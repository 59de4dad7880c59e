// Reads the stored properties of any value, with the runtime functions that `Mirror` is built on.
//
// `Mirror` itself is not safe for a user's value: it calls `customMirror`, and it loads `unowned` references, whose
// objects may be gone.

/// The stored properties of a struct or an object, the elements of a tuple, or the payload of an enum.
///
/// Leaves out `weak` and `unowned` properties without reading them.
func strongFields(of value: Any) -> [Any] {
    // Tuples and enums hold everything strongly, and the runtime cannot describe an enum's payload by type alone.
    let style = UInt8(truncatingIfNeeded: displayStyle(value))
    let hasProperties = style == UInt8(ascii: "s") || style == UInt8(ascii: "c")
    var fields: [Any] = []
    var next: Any.Type? = type(of: value)
    while let kind = next {
        let count = ownFieldCount(value, kind)
        let inherited = hasProperties && count > 0 ? totalFieldCount(kind) - count : 0
        for index in 0..<count where !hasProperties || isStrong(inherited + index, in: kind) {
            var name: UnsafePointer<CChar>?
            var freeName: FreeName?
            fields.append(ownField(value, kind, index, &name, &freeName))
            freeName?(name)
        }
        next = (kind as? AnyClass).flatMap { _getSuperclass($0) }
    }
    return fields
}

private func isStrong(_ index: Int, in kind: Any.Type) -> Bool {
    var field = FieldDescription()
    _ = describeField(kind, index, &field)
    field.freeName?(field.name)
    return field.isStrong
}

private typealias FreeName = @convention(c) (UnsafePointer<CChar>?) -> Void

/// Has the layout of the runtime's `_FieldReflectionMetadata`.
private struct FieldDescription {
    var name: UnsafePointer<CChar>?
    var freeName: FreeName?
    var isStrong = false
    var isVariable = false
}

@_silgen_name("swift_reflectionMirror_displayStyle")
private func displayStyle<Value>(_ value: Value) -> CChar

@_silgen_name("swift_reflectionMirror_count")
private func ownFieldCount<Value>(_ value: Value, _ kind: Any.Type) -> Int

@_silgen_name("swift_reflectionMirror_subscript")
private func ownField<Value>(
    _ value: Value,
    _ kind: Any.Type,
    _ index: Int,
    _ name: UnsafeMutablePointer<UnsafePointer<CChar>?>,
    _ freeName: UnsafeMutablePointer<FreeName?>
) -> Any

/// Includes inherited fields.
@_silgen_name("swift_reflectionMirror_recursiveCount")
private func totalFieldCount(_ kind: Any.Type) -> Int

/// Inherited fields have the first indices.
@_silgen_name("swift_reflectionMirror_recursiveChildMetadata")
private func describeField(_ kind: Any.Type, _ index: Int, _ field: UnsafeMutablePointer<FieldDescription>) -> Any.Type
