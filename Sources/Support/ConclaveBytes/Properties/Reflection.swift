/// A type of this library whose own coding is known to cover its properties. The values in it are still checked.
package protocol FullyCoded {}

/// The stored properties of values, as far as ``PropertyCheck`` can know them.
final class Reflection {
    struct Property {
        /// As `Mirror` has it.
        let label: String
        let value: Any

        var isLazy: Bool { label.hasPrefix(Reflection.lazyPrefix) }

        /// As the program declares it. The storage of a `lazy` or wrapped property has a prefix.
        var name: String {
            let prefix = [Reflection.lazyPrefix, "_"].first { label.hasPrefix($0) } ?? ""
            return label.dropFirst(prefix.count).first?.isNumber == true ? label : String(label.dropFirst(prefix.count))
        }
    }

    private static let lazyPrefix = "$__lazy_storage_$_"

    /// A program cannot change the coding of their types.
    private static let systemModules: Set<Substring> = [
        "Swift", "_Concurrency", "Synchronization", "Observation", "Dispatch", "Foundation", "FoundationEssentials",
        "FoundationInternationalization", "CoreFoundation", "CoreGraphics", "__C", "_StringProcessing",
    ]

    private let outermost: Any.Type
    private let listed: (Any.Type) -> Set<String>
    private var systemTypes: [ObjectIdentifier: Bool] = [:]
    private var declaredKeys: [[ObjectIdentifier]: Bool] = [:]
    private var lists: [ObjectIdentifier: Set<String>] = [:]

    init(outermost: Any.Type, listed: @escaping (Any.Type) -> Set<String>) {
        self.outermost = outermost
        self.listed = listed
    }

    /// Without modules, outer types and generic arguments.
    static func name(of type: Any.Type) -> String { String("\(type)".prefix { $0 != "<" }) }

    /// Whether the value is of the program, and its mirror has its stored properties.
    func showsProperties(of value: Any) -> Bool {
        let type = type(of: value)
        return !(type is any CustomReflectable.Type || type is any FullyCoded.Type || isOfSystem(type))
    }

    func isOfSystem(_ type: Any.Type) -> Bool {
        if let known = systemTypes[ObjectIdentifier(type)] { return known }
        let isOfSystem = Self.systemModules.contains(String(reflecting: type).prefix { $0 != "." })
        systemTypes[ObjectIdentifier(type)] = isOfSystem
        return isOfSystem
    }

    /// Whether the value is an actor, or an object that may encode only its id, as a distributed actor does.
    ///
    /// Do not reflect such a value unless it has written keys: a remote actor has no memory for its properties.
    static func mayBeReference(_ value: Any) -> Bool {
        type(of: value) is AnyClass && (value is any Identifiable & Encodable || value is any Actor)
    }

    /// What an optional or a wrapper holds. Nil for an object.
    static func onlyContent(of value: Any) -> Any? {
        guard !(type(of: value) is AnyClass), case let children = Mirror(reflecting: value).children else { return nil }
        return children.count == 1 ? children.first?.value : nil
    }

    /// Whether `type` itself declares these keys. The name of a private type has one more part, in parentheses.
    func isDeclared(_ keys: any CodingKey.Type, in type: Any.Type) -> Bool {
        let pair = [ObjectIdentifier(keys), ObjectIdentifier(type)]
        if let known = declaredKeys[pair] { return known }
        let name = String(reflecting: keys)
        let prefix = String(reflecting: type) + "."
        let ownParts = name.dropFirst(prefix.count).split(separator: ".").count { !$0.hasPrefix("(") }
        declaredKeys[pair] = name.hasPrefix(prefix) && ownParts == 1
        return name.hasPrefix(prefix) && ownParts == 1
    }

    /// Whether this is a date, or a number with a fraction.
    func mayBeRounded(_ type: Any.Type) -> Bool {
        guard isOfSystem(type), !(type is any BinaryInteger.Type) else { return false }
        return type is any AdditiveArithmetic.Type || Self.name(of: type) == "Date"
    }

    /// Includes those of superclasses. An enum's payloads have the names that Swift encodes.
    func properties(in mirror: Mirror) -> [Property] {
        guard mirror.displayStyle == .enum else {
            let own = mirror.children.map { Property(label: $0.label ?? "", value: $0.value) }
            // A macro has made these, as `@Observable` does.
            return own.filter { !$0.label.hasPrefix("_$") } + (mirror.superclassMirror.map(properties) ?? [])
        }
        guard let payload = mirror.children.first?.value else { return [] }
        guard !Self.mayBeReference(payload), case let tuple = Mirror(reflecting: payload), tuple.displayStyle == .tuple
        else {
            return [Property(label: "_0", value: payload)]
        }
        return tuple.children.enumerated().map { position, child in
            Property(label: child.label.flatMap { $0.hasPrefix(".") ? nil : $0 } ?? "_\(position)", value: child.value)
        }
    }

    /// Whether the type lists the property, or the outermost type lists it as `Type.property`.
    func isListed(_ property: Property, in type: Any.Type) -> Bool {
        let list = lists[ObjectIdentifier(type)] ?? list(for: type)
        return !list.isEmpty && (list.contains(property.name) || list.contains(property.label))
    }

    private func list(for type: Any.Type) -> Set<String> {
        var list = listed(type)
        if case let outer = listed(outermost), !outer.isEmpty {
            let prefix = Self.name(of: type) + "."
            list.formUnion(outer.filter { $0.hasPrefix(prefix) }.map { String($0.dropFirst(prefix.count)) })
        }
        lists[ObjectIdentifier(type)] = list
        return list
    }
}
