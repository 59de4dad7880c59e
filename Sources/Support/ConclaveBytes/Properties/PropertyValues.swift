/// The values that some properties have anywhere within one value.
///
/// They are sets of digests, because a decoded copy has its sets in another order, and no longer shares objects.
struct PropertyValues {
    private struct Visit: Hashable {
        let object: ObjectIdentifier
        let depth: Int
    }

    /// Deeper parts are not compared. This also ends each cycle of objects.
    private static var depthLimit: Int { 160 }
    /// An object is visited once for each depth, so it counts as several levels.
    private static var levelsOfObject: Int { 4 }

    /// Valid only within this process.
    private(set) var digests: [LostProperties.Property: Set<Int>] = [:]
    private let wanted: [ObjectIdentifier: Set<String>]
    private let reflection: Reflection
    /// Retains each object, so that no other gets its address.
    private var visits: [Visit: (object: AnyObject, digest: Int)] = [:]

    /// - Parameter wanted: the names of the properties, by type.
    init(of wanted: [ObjectIdentifier: Set<String>], in value: Any, _ reflection: Reflection) {
        self.wanted = wanted
        self.reflection = reflection
        _ = digest(of: value, depth: 0)
    }

    /// It leaves out listed properties, and what reflection does not show, such as closures.
    private mutating func digest(of value: Any, depth: Int) -> Int {
        let type = type(of: value)
        if isPlain(type) { return Self.hash(value) }
        guard depth < Self.depthLimit else { return 0 }
        guard type is AnyClass else { return digestOfParts(of: value, depth: depth + 1) }
        if reflection.isReference(value) { return Self.hash(value) }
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
        case .set, .dictionary:
            hasher.combine(mirror.children.reduce(0) { $0 &+ digest(of: $1.value, depth: depth) })
        case .collection, .optional, .tuple:
            for child in mirror.children { hasher.combine(digest(of: child.value, depth: depth)) }
        // Their mirrors show too little, or addresses. The hash of an object may be its address too.
        case _ where reflection.isOfSystem(type): return type is AnyClass ? 0 : Self.hash(value)
        default:
            if mirror.displayStyle == .enum { hasher.combine(mirror.children.first?.label ?? "\(value)") }
            for property in reflection.properties(in: mirror) where !reflection.isListed(property, in: type) {
                let digest = digest(of: property.value, depth: depth)
                hasher.combine(digest)
                guard wanted[ObjectIdentifier(type)]?.contains(property.name) == true else { continue }
                digests[.init(type: Reflection.name(of: type), name: property.name), default: []].insert(digest)
            }
        }
        return hasher.finalize()
    }

    private static func hash(_ value: Any) -> Int { (value as? any Hashable)?.hashValue ?? 0 }
}
