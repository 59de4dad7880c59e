// Finds reply tokens in a behaviour.
//
// The runtime cannot see where a token goes, because it travels inside a user's message, perhaps through several
// actors. Looking for it just before an actor stops costs nothing for each message, and no memory.

/// Whether `state` contains a `Reply` whose asker still waits.
///
/// Searches structs, enums, tuples and collections. Does not enter closures, or objects other than `state` itself:
/// another thread may be changing them.
func holdsAwaitedReply<State>(_ state: State) -> Bool {
    if isPlainData(State.self) { return false }
    // Not recursive: an indirect enum may be deeper than the stack.
    var mirrors = [Mirror(reflecting: state)]
    while let mirror = mirrors.popLast() {
        if let inherited = mirror.superclassMirror { mirrors.append(inherited) }
        for (_, value) in mirror.children {
            let kind = type(of: value)
            if kind is any AnyReply.Type {
                if (value as? any AnyReply)?.isAwaited == true { return true }
            } else if !(kind is AnyClass), !isPlainData(kind) {
                mirrors.append(Mirror(reflecting: value))
            }
        }
    }
    return false
}

/// Whether no value of this type can contain a token. This spares the search most large collections.
private func isPlainData(_ kind: Any.Type) -> Bool {
    func isTrivial<Value>(_: Value.Type) -> Bool { _isPOD(Value.self) }
    if kind == String.self || _openExistential(kind, do: isTrivial) { return true }
    return (kind as? any Container.Type)?.contentTypes.allSatisfy(isPlainData) ?? false
}

private protocol AnyReply { var isAwaited: Bool { get } }
extension Reply: AnyReply {}

private protocol Container { static var contentTypes: [Any.Type] { get } }
extension Optional: Container { fileprivate static var contentTypes: [Any.Type] { [Wrapped.self] } }
extension Array: Container { fileprivate static var contentTypes: [Any.Type] { [Element.self] } }
extension Set: Container { fileprivate static var contentTypes: [Any.Type] { [Element.self] } }
extension Dictionary: Container { fileprivate static var contentTypes: [Any.Type] { [Key.self, Value.self] } }
