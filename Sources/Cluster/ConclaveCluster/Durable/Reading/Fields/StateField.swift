import ConclaveClusterState
import ConclaveCoding
import ConclaveText

/// A path, and what this server's type holds there. Reading a state with it runs no code of the program.
///
/// It learns the stored form of the field by watching the type encode the value of `init()`. If the field has no value
/// there, it uses the first state that has one. It never passes invented values to the program's code.
struct StateField: Sendable {
    /// When a state of this build may lack a step of the path.
    enum Absence {
        case never
        /// A case of an enum, or a key of a dictionary.
        case always
        /// An optional, if the state's writer has recorded this path.
        case ifRecorded([[UInt8]?])
    }

    let path: StatePath
    /// The steps of `path`, and then the name of the only field in each struct that wraps the value.
    var steps: [StatePath.Step]
    /// The program's types that stand for the value: an enum, or the wrappers around it.
    var ownTypes: [ObjectIdentifier] = []
    var type = FieldType.untyped
    /// How many lists lie on the way to a value.
    var listDepth = 0
    /// One for each step, as far as the type is known.
    var absences: [Absence] = []
    /// Whether an enum has a case with this name or raw value. Runs the program's code.
    var hasCase: (@Sendable (String) -> Bool)?
    /// Names the fields that exist, if the type lacks this one, or if it is `composite`.
    var hint = ""
    /// Whether it is a simple value in a dictionary that is stored as a list. Its type is then `untyped`.
    ///
    /// An index may have such a field, because its other fields work. A query cannot use it.
    var isUnreachable = false

    init(_ path: StatePath) {
        self.path = path
        steps = path.steps
    }

    /// Calls `body` with each value.
    ///
    /// - Parameter includingNil: whether nil counts too, and with it each empty list and each missing field.
    /// - Returns: whether the field is *plain*: stored as this build writes it. If not, the state must be decoded.
    @discardableResult
    func forEachValue(in state: WireValue, includingNil: Bool = false, _ body: (WireValue.Content) -> Void) -> Bool {
        visit(state, depth: 0, lists: 0, of: state, withNil: includingNil, body) || type == .untyped
    }

    /// The same without a search, if the caller has found `top`, the value of the path's first step.
    func forEachValue(in state: WireValue, top: WireValue?, _ body: (WireValue.Content) -> Void) -> Bool {
        visit(top ?? state, depth: top == nil ? 0 : 1, lists: 0, of: state, body) || type == .untyped
    }

    /// Compares the whole field of the state in which the path begins.
    func isPlainAndEqual(in a: WireValue, _ b: WireValue) -> Bool {
        let none = UnsafeRawBufferPointer(start: nil, count: 0)
        return a.isRecord && (a.field(path.topName)?.bytes ?? none).elementsEqual(b.field(path.topName)?.bytes ?? none)
            && forEachValue(in: a) { _ in } && forEachValue(in: b) { _ in }
    }

    func hasValue(in state: StoredState) -> Bool {
        var isFound = false
        WireValue.read(state.bytes, fields: [path.topName]) { _ = forEachValue(in: $0) { _ in isFound = true } }
        return isFound
    }

    func keys(in state: [UInt8]) -> Set<SortKey> {
        var keys = Set<SortKey>()
        WireValue.read(state, fields: [path.topName]) { _ = forEachValue(in: $0) { keys.insert(SortKey($0)) } }
        return keys
    }

    func refusal(of value: String) -> ClusterError {
        let problem = "cannot be compared with '\(value.excerpt)'. It holds \(type.phrase)"
        return ClusterError(.invalid, "the field '\(path.text.excerpt)' \(problem)\(hint)")
    }

    func unknownCase(_ name: String) -> ClusterError {
        ClusterError(.invalid, "the field '\(path.text.excerpt)' has no case '\(name.excerpt)'. Check the spelling")
    }

    /// Whether the value is a list of the program. A `Duration` is stored as a list too.
    func isList(_ value: WireValue, depth: Int, lists: Int) -> Bool {
        value.isList && !(depth == steps.count && type == .duration && lists == listDepth)
    }

    private func visit(
        _ value: WireValue,
        depth: Int,
        lists: Int,
        of state: WireValue,
        withNil: Bool = false,
        _ body: (WireValue.Content) -> Void
    ) -> Bool {
        let isAtEnd = depth == steps.count
        if isList(value, depth: depth, lists: lists) {
            let index = isAtEnd ? nil : steps[depth].index
            let next = index == nil ? depth : depth + 1
            var isPlain = lists < listDepth
            var position = 0
            value.forEachElement { element in
                defer { position += 1 }
                guard index == nil || index == position else { return }
                if !visit(element, depth: next, lists: lists + 1, of: state, withNil: withNil, body) { isPlain = false }
            }
            if withNil, !(0..<position).contains(index ?? 0) { body(.null) }
            return isPlain
        }
        guard !isAtEnd, value.isRecord else {
            let content = type.content(of: value)
            if case .null = content {
                if withNil { body(.null) }
                return true
            }
            if isAtEnd { body(content) }
            return isAtEnd && lists == listDepth && type.writes(content, as: value)
        }
        if let inner = value.field(steps[depth].name) {
            return visit(inner, depth: depth + 1, lists: lists, of: state, withNil: withNil, body)
        }
        if withNil { body(.null) }
        switch depth < absences.count ? absences[depth] : .never {
        case .never: return false
        case .always: return true
        case .ifRecorded(let trail): return state.writerLeftOut(trail)
        }
    }
}
