/// Decides which stored properties of one value have a place in its coding.
///
/// An *entry* is a key, an element or a single value that the type writes. A key counts only if the type asks for it.
///
/// 1. A property takes the entry with its name. A property that gets the encoder takes the keys of its own type.
/// 2. The other entries pair with the other properties by type. One without a name must also have the same value.
/// 3. An entry that fits no property is a *conversion*. A type passes if it has as many entries as properties.
/// 4. A type with conversions is also trusted if they may cover all its properties: it stores none as it is, and has no
///    key that may be only its date or decimal.
/// 5. A property that remains is lost if the type has only keys, and no other value could write one for it. Otherwise
///    the shape does not tell, and the property is a doubt.
struct ShapeRule {
    private typealias Entry = Written.Entry
    private typealias Property = Reflection.Property

    struct Verdict {
        var lost: [LostProperties.Property] = []
        var doubts: [(property: LostProperties.Property, value: Any, mayBeRounded: Bool)] = []
    }

    private struct Pairing {
        var unpaired: [Property]
        /// The labels of the properties whose key has only their type, and not their value.
        var guessed: [String] = []
        var conversionCount = 0
    }

    let reflection: Reflection
    let asked: AskedKeys

    func judge(_ value: Any, _ written: Written) -> Verdict {
        var verdict = Verdict()
        judge(value, written.entries, of: written, within: [], &verdict)
        return verdict
    }

    /// - Parameter outer: the types that have passed their encoder to `value`.
    private func judge(
        _ value: Any,
        _ all: [Entry],
        of written: Written,
        within outer: [Any.Type],
        _ verdict: inout Verdict
    ) {
        let mirror = Mirror(reflecting: value)
        let types = outer + sequence(first: mirror, next: \.superclassMirror).map(\.subjectType)
        let askedNames = asked.names(of: types) ?? asked.names(of: written.keyTypes)
        func isRead(_ entry: Entry) -> Bool { entry.name.flatMap { askedNames?.contains($0) } ?? true }

        var entries = all
        let declared = reflection.properties(in: mirror)
        var properties = declared.filter { !entries.take(namedLike: $0, where: isRead) }
        let hasNamedPart = properties.count < declared.count
        // A container with the name of one property may hold others too.
        let hasHiddenKey =
            entries.count { $0.name != nil } + declared.count - properties.count < all.count { $0.name != nil }
        properties.removeAll { reflection.isListed($0, in: mirror.subjectType) }
        properties.removeAll { property in
            guard let (part, keys) = owner(ofKeysIn: written, within: property.value, apartFrom: types) else {
                return false
            }
            let own = entries.take { entry in keys.contains { $0 == entry.keyType } }
            if reflection.showsProperties(of: part) { judge(part, own, of: written, within: types, &verdict) }
            return true
        }
        if properties.isEmpty { return }
        let isEnum = mirror.displayStyle == .enum
        let unread = entries.filter { !isRead($0) }
        entries = entries.filter(isRead).withoutStructure(isEnum: isEnum)

        // Another value may write these keys. But the keys of an enum's other cases say nothing about this one.
        let hasCaseKey = isEnum && all.contains(where: \.isContainer)
        let keyTypes = hasCaseKey ? Array(written.keyTypes.suffix(1)) : written.keyTypes
        func isDeclared(_ name: String) -> Bool { keyTypes.contains { $0.init(stringValue: name) != nil } }
        let spareNames = (askedNames ?? []).subtracting(all.compactMap(\.name)).filter { !hasCaseKey || isDeclared($0) }
        let openNames = spareNames.union(unread.filter(\.isNil).compactMap(\.name))
        let hasOpenKey = hasHiddenKey || !openNames.subtracting(declared.map(\.name)).isEmpty
        let ignored = properties.take { property in unread.contains { !$0.isNil && $0.isNamed(like: property) } }
        let open = properties.take { spareNames.contains($0.name) || isDeclared($0.name) }

        let pairing = pair(entries, with: properties)
        let isConverted = pairing.conversionCount > 0
        // A wrapper may pass its encoder to a property that writes no keys.
        if isConverted, !written.isKeyed, declared.count == 1, let part = pairing.unpaired.first?.value,
            reflection.showsProperties(of: part), !Reflection.mayBeReference(part), outer.count < Self.wrapperLimit
        {
            return judge(part, all, of: written, within: types, &verdict)
        }
        let suspects = suspects(in: pairing, among: properties, hasNamedPart: hasNamedPart, isKeyed: written.isKeyed)
        func add(_ property: Property, isLost: Bool) {
            let name = LostProperties.Property(type: Reflection.name(of: mirror.subjectType), name: property.name)
            if isLost { verdict.lost.append(name) } else { verdict.doubts.append((name, property.value, isConverted)) }
        }
        for property in open { add(property, isLost: false) }
        for property in ignored + suspects {
            add(property, isLost: written.isKeyed && (property.isLazy || !isConverted && !hasOpenKey))
        }
    }

    /// The properties that the entries may not cover.
    private func suspects(in pairing: Pairing, among properties: [Property], hasNamedPart: Bool, isKeyed: Bool)
        -> [Property]
    {
        let unpaired = pairing.unpaired
        guard unpaired.count > pairing.conversionCount else { return [] }
        let hasPlainPart = hasNamedPart || unpaired.count + pairing.guessed.count < properties.count
        let hasRoundedKey = isKeyed && unpaired.contains { reflection.mayBeRounded(unwrapped(type(of: $0.value))) }
        guard pairing.conversionCount == 0 || hasPlainPart || hasRoundedKey else { return [] }
        // Properties of one type may share too few entries.
        return properties.filter { one in
            pairing.guessed.contains(one.label) || unpaired.contains { type(of: $0.value) == type(of: one.value) }
        }
    }

    private static var wrapperLimit: Int { 4 }

    /// The value, or its only content, whose type declares some of the written types of keys.
    private func owner(ofKeysIn written: Written, within value: Any, apartFrom types: [Any.Type])
        -> (part: Any, keys: [any CodingKey.Type])?
    {
        for part in sequence(first: value, next: Reflection.onlyContent).prefix(Self.wrapperLimit) {
            guard case let owner = type(of: part), !isPlain(owner), !types.contains(where: { $0 == owner }) else {
                continue
            }
            let keys = written.keyTypes.filter { reflection.isDeclared($0, in: owner) }
            if !keys.isEmpty { return (part, keys) }
        }
        return nil
    }

    private func pair(_ entries: [Entry], with properties: [Property]) -> Pairing {
        func digest(_ value: Any) -> Int { ReflectedDigest.of(value, mayBeRounded: false, reflection) }
        var pairing = Pairing(unpaired: properties)
        for entry in entries {
            guard case .value(let written, _) = entry.content else {
                pairing.conversionCount += 1
                continue
            }
            let unpaired = pairing.unpaired
            let sameType = unpaired.indices.filter { unwrapped(type(of: unpaired[$0].value)) == unwrapped(written) }
            let own = sameType.isEmpty ? nil : entry.value.map(digest)
            let sameValue = sameType.filter { own == nil ? entry.name != nil : digest(unpaired[$0].value) == own }
            let fitting = entry.name == nil ? sameValue : sameType
            guard let index = fitting.first(where: { type(of: unpaired[$0].value) == written }) ?? fitting.first else {
                pairing.conversionCount += 1
                continue
            }
            if sameValue.isEmpty { pairing.guessed.append(unpaired[index].label) }
            pairing.unpaired.remove(at: index)
        }
        return pairing
    }
}

extension Array {
    /// Removes the matches, and returns them.
    fileprivate mutating func take(where matches: (Element) -> Bool) -> Self {
        let taken = filter(matches)
        removeAll(where: matches)
        return taken
    }
}

extension [Written.Entry] {
    /// Removes the entry with the property's name, and its content. Returns whether there is one.
    fileprivate mutating func take(namedLike property: Reflection.Property, where isRead: (Element) -> Bool) -> Bool {
        // The container of an enum's case may have the name of a payload.
        let named = indices.filter { self[$0].isNamed(like: property) && isRead(self[$0]) }
        guard let index = named.first(where: { !self[$0].isContainer }) ?? named.first else { return false }
        let entry = remove(at: index)
        if entry.isContainer { removeAll { $0.outerName == entry.name } }
        return true
    }

    /// A nested list counts as one entry, and a nested record as its fields.
    fileprivate func withoutStructure(isEnum: Bool) -> Self {
        let outerNames = Set(compactMap(\.outerName))
        return filter { entry in
            guard let name = entry.name else { return entry.outerName == nil }
            guard case .record = entry.content else { return true }
            return !isEnum && !outerNames.contains(name)
        }
    }
}

extension Written.Entry {
    fileprivate func isNamed(like property: Reflection.Property) -> Bool {
        name == property.name || name == property.label
    }
}
