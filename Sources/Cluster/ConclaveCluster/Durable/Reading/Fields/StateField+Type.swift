import ConclaveCoding
import ConclaveText

extension StateField {
    /// Finds the field's type in a state. Runs the program's `Codable` code.
    init(_ path: StatePath, in state: some Encodable) {
        var search = TypeSearch(field: StateField(path))
        search.field.type = search.type(in: ValueShape(state))
        self = search.field
    }
}

/// Follows a path through the types of a value.
private struct TypeSearch {
    var field: StateField
    /// The way so far, as a writer's note has it.
    var trail: [[UInt8]?] = []
    /// The names of the fields beside the last step.
    var neighbours: [String] = []
    /// A type may wrap itself.
    var remainingLevels = 4 * WireFormat.maximumDepth

    private var step: StatePath.Step? { field.steps.dropFirst(field.absences.count).first }

    mutating func type(in shape: ValueShape) -> FieldType {
        remainingLevels -= 1
        guard remainingLevels > 0 else { return .untyped }
        if let simple = shape.type.flatMap(FieldType.init) { return step == nil ? simple : missing(in: shape) }
        shape.expand()
        if let optional = shape.type as? any AnyOptional.Type {
            return type(in: shape.wrapped ?? ValueShape(type: optional.wrappedType))
        }
        if shape.elements != nil || shape.type is any AnyList.Type { return type(inList: shape) }
        if let dictionary = shape.type as? any AnyDictionary.Type {
            guard let step else { return .composite }
            field.absences.append(.always)
            trail.append(nil)
            let value = shape.fields[step.text] ?? ValueShape(type: dictionary.valueType)
            return dictionary.hasNamedKeys ? type(in: value) : type(inUnnamedEntry: value)
        }
        if step == nil, let own = shape.type { field.ownTypes.append(ObjectIdentifier(own)) }
        if step == nil, let raw = shape.type as? any RawRepresentable.Type {
            field.hasCase = { [type = raw as Any.Type] in (type as? any RawRepresentable.Type)?.takes($0) != false }
        }
        if let wrapped = shape.wrapped { return type(in: wrapped) }
        return type(inRecord: shape)
    }

    /// No path leads into a dictionary that is stored as a list.
    private mutating func type(inUnnamedEntry value: ValueShape) -> FieldType {
        var inner = self
        let found = inner.type(in: value)
        field.isUnreachable = inner.field.isUnreachable || found != .composite && found != .untyped
        field.hint = ". Its dictionary is stored as a list. Encode the value as a field of its own"
        return .untyped
    }

    private mutating func type(inList shape: ValueShape) -> FieldType {
        var elements = shape.elements ?? []
        let index = step?.index
        if let list = shape.type as? any AnyList.Type {
            elements.append(ValueShape(type: list.elementType))
        } else if let index, elements.indices.contains(index) {
            elements = [elements[index]]
        } else {
            return .untyped
        }
        if index != nil { field.absences.append(.never) }
        field.listDepth += 1
        field.ownTypes = []
        trail.append(nil)
        let start = self
        for element in elements {
            self = start
            if case let found = type(in: element), found != .unseen { return found }
        }
        return .unseen
    }

    private mutating func type(inRecord shape: ValueShape) -> FieldType {
        // A case of an enum is written as one nested container.
        let mayBeEnum = shape.fields.count == 1 && shape.fields.values.allSatisfy { $0.type == nil }
        let opening = TypeOpening(shape.keys == nil || mayBeEnum ? shape.type : nil)
        guard let keys = shape.keys ?? opening.keys else {
            // Any other type may read an old form first.
            guard shape.type is any RawRepresentable.Type, opening.wrapped.count == 1 else { return .unseen }
            return type(in: ValueShape(type: opening.wrapped[0]))
        }
        guard let step else {
            guard opening.listsKeys else {
                if keys.hasOnlyOneValue, let wrapped = type(inWrapper: shape) { return wrapped }
                field.hint = Self.list(Array(shape.fields.keys), as: "Its fields are")
                return opening.wrapped.isEmpty ? .composite : .unseen
            }
            field.hasCase = { keys.init(stringValue: $0) != nil }
            return .enumCase
        }
        let child = shape.fields[step.text]
        guard child != nil || keys.init(stringValue: step.text) != nil else { return missing(in: shape) }
        trail.append(step.name)
        let isRequired = child?.type.map { !($0 is any AnyOptional.Type) } ?? false
        field.absences.append(opening.listsKeys ? .always : isRequired ? .never : .ifRecorded(trail))
        neighbours = Array(shape.fields.keys)
        return child.map { type(in: $0) } ?? .unseen
    }

    /// A struct with one field stands for that field's value. Nil if that is optional, a list, or not simple.
    private mutating func type(inWrapper shape: ValueShape) -> FieldType? {
        guard shape.keys != nil else { return .unseen }
        guard shape.fields.count == 1, let (name, child) = shape.fields.first, !(child.type is any AnyOptional.Type)
        else { return nil }
        var inner = self
        inner.field.steps.append(StatePath.Step(name: Array(name.utf8), index: nil))
        inner.field.absences.append(.never)
        let found = inner.type(in: child)
        guard found.isKnown, found != .composite, inner.field.listDepth == field.listDepth else { return nil }
        self = inner
        return found
    }

    private mutating func missing(in shape: ValueShape) -> FieldType {
        let owner = shape.type.map { "\($0)" } ?? "The case"
        field.hint = ". \(owner) has no field '\(step?.text.excerpt ?? "")'"
        field.hint +=
            shape.fields.isEmpty
            ? Self.list(neighbours, as: "The fields one level up are")
            : Self.list(Array(shape.fields.keys), as: "Its fields are")
        return .untyped
    }

    private static func list(_ names: [String], as title: String) -> String {
        names.isEmpty ? "" : ". \(title): " + names.sorted().prefix(100).map(\.excerpt).joined(separator: ", ")
    }
}

private protocol AnyOptional { static var wrappedType: Any.Type { get } }
private protocol AnyList { static var elementType: Any.Type { get } }

private protocol AnyDictionary {
    static var valueType: Any.Type { get }
    /// If not, it is stored as a list in which keys and values alternate.
    static var hasNamedKeys: Bool { get }
}

extension Optional: AnyOptional { fileprivate static var wrappedType: Any.Type { Wrapped.self } }
extension Array: AnyList { fileprivate static var elementType: Any.Type { Element.self } }
extension ContiguousArray: AnyList { fileprivate static var elementType: Any.Type { Element.self } }
extension Set: AnyList { fileprivate static var elementType: Any.Type { Element.self } }

extension Dictionary: AnyDictionary {
    fileprivate static var valueType: Any.Type { Value.self }
    fileprivate static var hasNamedKeys: Bool { Key.self is any CodingKeyRepresentable.Type }
}

extension CodingKey {
    /// A type without a size cannot have two values. So no state can have a second field, even one that is nil now.
    fileprivate static var hasOnlyOneValue: Bool { MemoryLayout<Self>.size == 0 }
}

extension RawRepresentable {
    /// False only if the text is a raw value, and the type refuses that.
    fileprivate static func takes(_ text: String) -> Bool {
        guard let parsed = (RawValue.self as? any LosslessStringConvertible.Type)?.init(text),
            let raw = parsed as? RawValue
        else { return true }
        return Self(rawValue: raw) != nil
    }
}
