/// Finds the parts in which two values of any type differ, by `==` and by reflection.
///
/// A path names a part, such as `jobs[].owner`. All elements of a collection have the same path.
struct ValueDifference {
    /// How often to encode and decode two values that differ, to find the parts that this alone changes.
    private static let confirmations = 32

    private let ignored: Set<String>
    private var paths: Set<String> = []
    /// The pairs of objects that were compared, because objects may form cycles.
    private var visited: Set<[ObjectIdentifier]> = []

    /// Leaves out the parts in `ignored`, and everything inside them.
    static func paths(between one: Any, and other: Any, except ignored: Set<String> = []) -> Set<String> {
        var difference = ValueDifference(ignored: ignored)
        difference.compare(one, other, at: "")
        return difference.paths
    }

    /// The first part in which two decoded values differ. Adds the parts that `recode` alone changes to `ignored`.
    static func firstPath<Value>(
        between one: Value,
        and other: Value,
        except ignored: inout Set<String>,
        recode: (Value) throws -> Value
    ) rethrows -> String? {
        guard !paths(between: one, and: other, except: ignored).isEmpty else { return nil }
        // The copies stay alive, because the order of a set depends on its address.
        var copies: [Value] = []
        for value in [one, other] {
            var copy = value
            for _ in 0..<confirmations {
                copy = try recode(copy)
                copies.append(copy)
                ignored.formUnion(paths(between: value, and: copy, except: ignored))
            }
        }
        return withExtendedLifetime(copies) { paths(between: one, and: other, except: ignored).min() }
    }

    private init(ignored: Set<String>) { self.ignored = ignored }

    private mutating func compare(_ one: Any, _ other: Any, at path: String) {
        guard !ignored.contains(path), !paths.contains(path) else { return }
        let isEqual = (one as? any Equatable)?.isEqual(to: other)
        guard isEqual != true else { return }
        let left = Mirror(reflecting: one)
        let right = Mirror(reflecting: other)
        if type(of: one) is AnyClass, type(of: other) is AnyClass {
            let pair = [ObjectIdentifier(one as AnyObject), ObjectIdentifier(other as AnyObject)]
            guard pair[0] != pair[1], visited.insert(pair).inserted else { return }
        }
        let isSame: Bool
        switch left.displayStyle {
        case _ where left.subjectType != right.subjectType || left.children.count != right.children.count:
            isSame = false
        case .set: isSame = isEqual == nil
        case .dictionary: isSame = compareDictionaries(left, right, at: path)
        case .enum where left.children.isEmpty: isSame = isEqual ?? ("\(one)" == "\(other)")
        case .collection, .optional, .enum: isSame = compareChildren(left, right, at: path)
        // Numbers, strings, dates and data. Their mirrors show too little, or addresses.
        case _ where isEqual != nil && (one is any CustomReflectable || left.children.isEmpty):
            isSame = Self.isNaN(one) && Self.isNaN(other)
        default: isSame = compareChildren(left, right, at: path)
        }
        if !isSame { paths.insert(path) }
    }

    /// Returns false if the children do not correspond, as for two cases of an enum.
    private mutating func compareChildren(_ left: Mirror, _ right: Mirror, at path: String) -> Bool {
        for (one, other) in zip(left.children, right.children) {
            guard one.label == other.label else { return false }
            let step = one.label.map { path.isEmpty || $0.hasPrefix(".") ? $0 : ".\($0)" } ?? "[]"
            compare(one.value, other.value, at: left.displayStyle == .optional ? path : path + step)
        }
        guard let left = left.superclassMirror, let right = right.superclassMirror else { return true }
        return compareChildren(left, right, at: path)
    }

    /// Returns false if the keys differ.
    private mutating func compareDictionaries(_ left: Mirror, _ right: Mirror, at path: String) -> Bool {
        let others = Self.pairs(of: right)
        var hasSameKeys = true
        for (key, value) in Self.pairs(of: left) {
            if let other = others[key] { compare(value, other, at: path + "[]") } else { hasSameKeys = false }
        }
        return hasSameKeys
    }

    private static func pairs(of dictionary: Mirror) -> [AnyHashable: Any] {
        var pairs: [AnyHashable: Any] = [:]
        for child in dictionary.children {
            let parts = Mirror(reflecting: child.value).children.map(\.value)
            if parts.count == 2, let key = parts[0] as? AnyHashable { pairs[key] = parts[1] }
        }
        return pairs
    }

    private static func isNaN(_ value: Any) -> Bool { (value as? any FloatingPoint)?.isNaN ?? false }
}

extension Equatable {
    fileprivate func isEqual(to other: Any) -> Bool { self == other as? Self }
}
