/// A digest of any value, by reflection. It is valid only within this process.
///
/// It leaves out the order of sets, listed properties, and what reflection does not show, such as closures.
struct ReflectedDigest {
    private struct Visit: Hashable {
        let object: ObjectIdentifier
        let depth: Int
    }

    /// Deeper parts are left out. This also ends each cycle of objects.
    private static var depthLimit: Int { 160 }
    /// An object is visited once for each depth, so it counts as several levels.
    private static var levelsOfObject: Int { 4 }

    private let mayBeRounded: Bool
    private let reflection: Reflection
    /// Retains each object, so that no other gets its address.
    private var visits: [Visit: (object: AnyObject, digest: Int)] = [:]

    /// - Parameter mayBeRounded: leaves out dates, and all but whether a number with a fraction is zero.
    static func of(_ value: Any, mayBeRounded: Bool, _ reflection: Reflection) -> Int {
        var walk = Self(mayBeRounded: mayBeRounded, reflection)
        return walk.digest(of: value, depth: 0)
    }

    private init(mayBeRounded: Bool, _ reflection: Reflection) {
        self.mayBeRounded = mayBeRounded
        self.reflection = reflection
    }

    private mutating func digest(of value: Any, depth: Int) -> Int {
        let type = type(of: value)
        if mayBeRounded, reflection.mayBeRounded(type) {
            return (value as? any AdditiveArithmetic).map { Self.isZero($0) } == true ? 0 : 1
        }
        if isPlain(type) { return Self.hash(value) }
        guard depth < Self.depthLimit else { return 0 }
        guard type is AnyClass else { return digestOfParts(of: value, depth: depth + 1) }
        if Reflection.mayBeReference(value) { return (value as? any Identifiable).map { Self.hash(idOf: $0) } ?? 0 }
        let object = value as AnyObject
        let visit = Visit(object: ObjectIdentifier(object), depth: depth)
        if let known = visits[visit] { return known.digest }
        let digest = digestOfParts(of: value, depth: depth + Self.levelsOfObject)
        visits[visit] = (object, digest)
        return digest
    }

    private mutating func digestOfParts(of value: Any, depth: Int) -> Int {
        let mirror = Mirror(reflecting: value)
        // A wrapper may show the mirror of its content.
        let type = mirror.subjectType
        var hasher = Hasher()
        switch mirror.displayStyle {
        case .optional: if let content = mirror.children.first?.value { return digest(of: content, depth: depth) }
        case .set, .dictionary:
            hasher.combine(mirror.children.reduce(0) { $0 &+ digest(of: $1.value, depth: depth) })
        case .collection, .tuple:
            for child in mirror.children { hasher.combine(digest(of: child.value, depth: depth)) }
        // Their mirrors show too little, or addresses. The hash of an object may be its address too.
        case let style where style != .enum && reflection.isOfSystem(type):
            return type is AnyClass ? 0 : Self.hash(value)
        default:
            if mirror.displayStyle == .enum { hasher.combine(mirror.children.first?.label ?? "\(value)") }
            for property in reflection.properties(in: mirror) where !reflection.isListed(property, in: type) {
                hasher.combine(digest(of: property.value, depth: depth))
            }
        }
        return hasher.finalize()
    }

    private static func hash(_ value: Any) -> Int { (value as? any Hashable)?.hashValue ?? 0 }

    private static func isZero(_ number: some AdditiveArithmetic) -> Bool { number == .zero }

    /// The default id of an object is its address.
    private static func hash<Object: Identifiable>(idOf object: Object) -> Int {
        Object.ID.self == ObjectIdentifier.self ? 0 : object.id.hashValue
    }
}
