/// Finds the encoded values that show something new, without decoding them. A pure value.
///
/// A *place* is a path of fields. All elements of a list or dictionary have the same place. A value is new if it is the
/// first of its group, or the first with:
///
/// - a place, or a tag at a place. For an integer, the tag includes the narrowest type that holds it.
/// - one of the first `mostVariants` integers, strings, bytes, lengths or sets of fields of a place.
/// - one of the first `mostVariants` sets of all its places.
/// - two equal elements in the list at a place, once the type has read a `Set`.
///
/// So the new values show each case of an enum with at most `mostVariants` cases, also if it is stored as a raw value.
package struct ShapeSet {
    private enum Variant: Int { case integer, text, bytes, layout }

    private struct Place {
        let key: UInt64
        /// The path, in the form that `ValueScan` uses.
        let path: UInt64
        /// Whether the names of its record are data.
        var isDictionary: Bool
        var tags: UInt128 = 0
        /// A count for each `Variant`.
        var variantCounts = SIMD4<Int32>.zero
        var fieldCount = 0
        var hasDuplicates = false
        /// The number of the last value that has this place.
        var lastValue = 0
    }

    private static var mostVariants: Int { 256 }
    private static var mostPlaces: Int { 1 << 16 }
    private static var cacheSize: Int { 1 << 12 }

    private var places: [Place] = []
    private var indexes: [UInt64: Int] = [:]
    private var variants: Set<UInt64> = []
    private var dictionaryPaths: Set<UInt64> = []
    private var findsDuplicates = false
    // Direct-mapped caches of `indexes` and `variants`, whose hashing would take most of the time.
    private var recentIndexes = [Int](repeating: 0, count: cacheSize)
    private var recentVariants = [UInt64](repeating: 0, count: cacheSize)

    // Of the current value.
    private var number = 0
    private var isNew = false
    private var placeSum: UInt64 = 0

    package init() {}

    /// Returns whether the value is new. Malformed bytes always are, and so is a place beyond the limit.
    package mutating func insert(_ bytes: [UInt8], group: UInt64) -> Bool {
        number += 1
        isNew = false
        placeSum = 0
        return bytes.withUnsafeBytes { bytes in
            guard let input = try? WireBytes(checking: bytes),
                let root = index(of: Digest.join(group, 0), path: Digest.root),
                let whole = index(of: Digest.join(group, 1), path: Digest.record)
            else { return true }
            visit(0, root, input)
            let sum = placeSum
            record(.layout, sum, at: whole)
            return isNew
        }
    }

    /// From now on, the keys of the dictionaries that a type has read count as strings, and not as fields.
    /// If it has read a set, duplicates count too.
    package mutating func recordCollections(of audit: FieldAudit) {
        if audit.hasSets { findsDuplicates = true }
        guard !audit.dictionaryPaths.isSubset(of: dictionaryPaths) else { return }
        dictionaryPaths.formUnion(audit.dictionaryPaths)
        for index in places.indices where dictionaryPaths.contains(places[index].path) {
            places[index].isDictionary = true
        }
    }

    private mutating func visit(_ offset: Int, _ place: Int, _ input: WireBytes) {
        if places[place].lastValue != number {
            places[place].lastValue = number
            placeSum &+= places[place].key
        }
        let tag = input[offset]
        var tagNumber = tag < Tag.positive ? 0 : Int(tag - Tag.positive) + 1
        // The highest bit of an integer decides whether a signed type of its width holds it.
        if tag >= Tag.positive, tag < Tag.null, input[offset + Tag.width(tag)] >= 0x80 { tagNumber += 64 }
        let bit = (1 as UInt128) &<< UInt128(truncatingIfNeeded: tagNumber)
        if places[place].tags & bit == 0 {
            places[place].tags |= bit
            isNew = true
        }
        switch tag {
        case ..<Tag.null: record(.integer, Self.hash(input[offset..<input.end(at: offset)]), at: place)
        case Tag.string: record(.text, Self.hash(input[input.content(at: offset)]), at: place)
        case Tag.bytes: record(.bytes, Self.hash(input[input.content(at: offset)]), at: place)
        case Tag.list: visitList(offset, place, input)
        case Tag.record: visitRecord(offset, place, input)
        default: break
        }
    }

    private mutating func visitList(_ offset: Int, _ place: Int, _ input: WireBytes) {
        guard let inner = elementPlace(in: place) else { return }
        var count: UInt64 = 0
        input.forEachElement(at: offset) { element in
            count += 1
            visit(element, inner, input)
        }
        record(.layout, count, at: place)
        guard findsDuplicates, count > 1, !places[place].hasDuplicates else { return }
        var elements = Set<UInt64>(minimumCapacity: Int(count))
        input.forEachElement(at: offset) { elements.insert(Self.hash(input[$0..<input.end(at: $0)])) }
        guard elements.count < count else { return }
        places[place].hasDuplicates = true
        isNew = true
    }

    private mutating func visitRecord(_ offset: Int, _ place: Int, _ input: WireBytes) {
        let key = places[place].key
        let path = places[place].path
        var names: UInt64 = 0
        input.forEachWrittenField(at: offset) { field in
            let name = Self.hash(input[field.name])
            if places[place].isDictionary {
                record(.text, name, at: place)
                if let inner = elementPlace(in: place) { visit(Int(field.value), inner, input) }
                return
            }
            let innerKey = Digest.join(key, name)
            names &+= innerKey
            let known = places.count
            func innerPath() -> UInt64 {
                Digest.join(path, Digest.name(input[field.name], payloads: Payloads.scan(offset, in: input).written))
            }
            guard let inner = index(of: innerKey, path: innerPath()) else { return }
            if places.count > known {
                places[place].fieldCount += 1
                if places[place].fieldCount > Self.mostVariants { places[place].isDictionary = true }
            }
            visit(Int(field.value), inner, input)
        }
        record(.layout, names, at: place)
    }

    private mutating func elementPlace(in place: Int) -> Int? {
        let path = places[place].path
        return index(of: Digest.join(places[place].key, Digest.element), path: Digest.join(path, Digest.element))
    }

    /// Adds the place if it is new. Nil beyond the limit.
    @inline(__always)
    private mutating func index(of key: UInt64, path: @autoclosure () -> UInt64) -> Int? {
        let slot = Int(truncatingIfNeeded: key) & (Self.cacheSize - 1)
        let recent = recentIndexes[slot]
        if recent < places.count, places[recent].key == key { return recent }
        guard let index = indexes[key] ?? addPlace(key, path: path()) else { return nil }
        recentIndexes[slot] = index
        return index
    }

    private mutating func addPlace(_ key: UInt64, path: UInt64) -> Int? {
        isNew = true
        guard places.count < Self.mostPlaces else { return nil }
        indexes[key] = places.count
        places.append(Place(key: key, path: path, isDictionary: dictionaryPaths.contains(path)))
        return places.count - 1
    }

    @inline(__always)
    private mutating func record(_ variant: Variant, _ digest: @autoclosure () -> UInt64, at place: Int) {
        guard places[place].variantCounts[variant.rawValue] < Self.mostVariants else { return }
        let key = Digest.join(places[place].key &+ UInt64(variant.rawValue), digest())
        let slot = Int(truncatingIfNeeded: key) & (Self.cacheSize - 1)
        guard recentVariants[slot] != key else { return }
        recentVariants[slot] = key
        guard variants.insert(key).inserted else { return }
        places[place].variantCounts[variant.rawValue] += 1
        isNew = true
    }

    /// Takes eight bytes in one step, unlike `Digest.of`.
    @inline(__always)
    private static func hash(_ bytes: UnsafeRawBufferPointer) -> UInt64 {
        var hash = UInt64(bytes.count)
        var offset = 0
        while offset + 8 <= bytes.count {
            // SAFETY: the loop's condition keeps the word within `bytes`.
            hash = Digest.join(hash, bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self))
            offset += 8
        }
        var rest: UInt64 = 0
        while offset < bytes.count {
            rest = rest &<< 8 | UInt64(bytes[offset])
            offset += 1
        }
        return (hash &+ 1) &* 0x9E37_79B9_7F4A_7C15 &+ rest
    }
}
