// Finds reply tokens in a behaviour.
//
// The runtime cannot see where a token goes, because it travels inside a user's message, perhaps through several
// actors. Looking for it just before an actor stops costs nothing for each message, and no memory.

/// Whether `state` contains a `Reply` whose asker still waits.
///
/// Searches structs, enums, tuples, arrays, sets and dictionaries. Does not enter closures, or objects other than
/// `state` itself: another thread may be changing them.
func holdsAwaitedReply<State>(_ state: State) -> Bool {
    if isPlainData(State.self) { return false }
    // Not recursive: an indirect enum may be deeper than the stack.
    var pending = strongFields(of: state)
    while let value = pending.popLast() {
        let kind = type(of: value)
        if kind is AnyClass || isPlainData(kind) { continue }
        if kind is any AnyReply.Type {
            if (value as? any AnyReply)?.isAwaited == true { return true }
        } else if kind is any StandardCollection.Type {
            pending += (value as? any StandardCollection)?.items ?? []
        } else {
            pending += strongFields(of: value)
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

/// A collection that keeps its elements in an object, and whose iteration runs no user's code.
private protocol StandardCollection: Container, Collection {}

extension StandardCollection {
    fileprivate static var contentTypes: [Any.Type] { [Element.self] }
    fileprivate var items: [Any] { map { $0 } }
}

extension Array: StandardCollection {}
extension ArraySlice: StandardCollection {}
extension ContiguousArray: StandardCollection {}
extension Set: StandardCollection {}
extension Dictionary: StandardCollection { fileprivate static var contentTypes: [Any.Type] { [Key.self, Value.self] } }
