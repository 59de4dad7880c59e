import ConclaveCollections

/// Copies the values that a build does not know from stored bytes into the build's new bytes.
///
/// A field stays in the record with the same path, and goes when that record goes. A nested record or an element of a
/// list has no identity but its content, so it keeps its fields only while the build leaves it unchanged.
struct Graft {
    /// It cannot be decided where an unknown value belongs.
    struct Ambiguity: Error {}

    enum Mode {
        /// Each unknown value needs its place.
        case unchanged
        /// An unknown value may go with its container.
        case changed
    }

    private struct Side {
        let scan: ValueScan
        let input: WireBytes

        func children(at offset: Int) -> [WireBytes.Child] {
            input.children(at: offset, isDictionary: scan.marks[offset].contains(.dictionary))
        }

        func value(at offset: Int) -> UnsafeRawBufferPointer { input[offset..<input.end(at: offset)] }

        /// A digest of what the build has read, without nil fields. It ignores order, because a set's may change.
        func fingerprint(at offset: Int) -> UInt64 {
            guard input[offset] >= Tag.list else { return Digest.of(value(at: offset)) }
            var sum: UInt64 = 0
            for child in children(at: offset) where scan.isRead(child.offset, in: input) {
                if child.field != nil && input[child.offset] == Tag.null { continue }
                let step = child.field == nil ? Digest.element : child.name
                sum &+= Digest.join(step, fingerprint(at: child.offset))
            }
            return Digest.join(UInt64(input[offset]), sum)
        }
    }

    private let old: Side
    private let new: Side
    private let unknown: [ValueScan.Unread]
    private let mode: Mode

    /// Returns the bytes of `new` with the `unknown` values of `old`. Throws ``Ambiguity``.
    static func copy(_ unknown: [ValueScan.Unread], from old: ValueScan, into new: ValueScan, mode: Mode) throws
        -> [UInt8]
    {
        try old.bytes.withUnsafeBytes { oldBytes in
            try new.bytes.withUnsafeBytes { newBytes in
                let old = Side(scan: old, input: WireBytes(checked: oldBytes))
                let new = Side(scan: new, input: WireBytes(checked: newBytes))
                return try Graft(old: old, new: new, unknown: unknown, mode: mode).merge(0, 0)
            }
        }
    }

    /// The first unknown value at `source` or inside it.
    private func firstUnknown(in source: Int) -> ValueScan.Unread? {
        let index = unknown.indices.partitioningIndex { unknown[$0].offset >= source }
        return index < unknown.count && unknown[index].offset < old.input.end(at: source) ? unknown[index] : nil
    }

    private func merge(_ source: Int, _ target: Int) throws -> [UInt8] {
        guard let first = firstUnknown(in: source) else { return Array(new.value(at: target)) }
        if first.offset == source {
            guard old.value(at: source).elementsEqual(new.value(at: target)) else { throw Ambiguity() }
        } else if old.input[source] != new.input[target] {
            try requireRemoval()
        } else if old.input[source] == Tag.record {
            return WireBytes.wrap(Tag.record, try mergeFields(source, target))
        } else {
            return WireBytes.wrap(Tag.list, try mergeElements(source, target))
        }
        return Array(new.value(at: target))
    }

    private func requireRemoval() throws {
        guard mode != .unchanged else { throw Ambiguity() }
    }

    private func mergeFields(_ source: Int, _ target: Int) throws -> [UInt8] {
        let sources = old.children(at: source).filter { firstUnknown(in: $0.offset) != nil }
        var pending = Dictionary(sources.map { ($0.name, $0.offset) }) { $1 }
        // The build may have replaced the whole record, such as an address, to which the fields do not belong.
        if mode == .changed, source != 0, sources.contains(where: { firstUnknown(in: $0.offset)?.offset == $0.offset }),
            !old.scan.marks[source].contains(.dictionary), old.fingerprint(at: source) != new.fingerprint(at: target)
        {
            throw Ambiguity()
        }
        var content: [UInt8] = []
        func add(_ child: WireBytes.Child, of side: Side, _ value: some Sequence<UInt8>) {
            guard let name = child.field?.name else { return }
            content += WireBytes.length(name.count) + side.input[name] + value
        }
        for child in new.children(at: target) {
            let source = pending.removeValue(forKey: child.name)
            add(child, of: new, try source.map { try merge($0, child.offset) } ?? Array(new.value(at: child.offset)))
        }
        for child in sources where pending[child.name] != nil {
            guard firstUnknown(in: child.offset)?.offset == child.offset else {
                try requireRemoval()
                continue
            }
            // The name of a payload without a label is its position, which may differ in this build.
            guard let field = child.field, Payloads.position(named: old.input[field.name]) == nil else {
                throw Ambiguity()
            }
            add(child, of: old, old.value(at: child.offset))
        }
        return content
    }

    private func mergeElements(_ source: Int, _ target: Int) throws -> [UInt8] {
        var sources = old.children(at: source).map(\.offset)
        let targets = new.children(at: target).map(\.offset)
        // A newer build has added values at the end of a `CompactCodable`.
        var tail: [Int] = []
        while let last = sources.last, let value = firstUnknown(in: last), value.offset == last, value.kind != .failed {
            tail.append(sources.removeLast())
        }
        if !tail.isEmpty {
            // Below the top, the changed value may be another case of an enum.
            let isSame = source == 0 || sources.map(old.fingerprint) == targets.map(new.fingerprint)
            guard isSame && sources.count == targets.count else { throw Ambiguity() }
            return try zip(sources, targets).flatMap(merge) + tail.reversed().flatMap(old.value)
        }
        let isPairs = old.scan.marks[source].contains(.pairs)
        guard !isPairs || (sources.count % 2 == 0 && targets.count % 2 == 0) else { throw Ambiguity() }
        let matches = try match(sources, targets, step: isPairs ? 2 : 1)
        return try zip(matches, targets).flatMap { source, target in
            try source.map { try merge($0, target) } ?? Array(new.value(at: target))
        }
    }

    /// The source of each target. Equal elements match in order. With a `step` of 2, pairs match by their keys.
    private func match(_ sources: [Int], _ targets: [Int], step: Int) throws -> [Int?] {
        var groups: [UInt64: (members: [Int], used: Int)] = [:]
        for index in stride(from: 0, to: sources.count, by: step) {
            groups[old.fingerprint(at: sources[index]), default: ([], 0)].members.append(index)
        }
        var matches = [Int?](repeating: nil, count: targets.count)
        var hasNewElement = false
        for index in stride(from: 0, to: targets.count, by: step) {
            let key = new.fingerprint(at: targets[index])
            guard let group = groups[key], group.used < group.members.count else {
                hasNewElement = true
                continue
            }
            groups[key]?.used += 1
            for part in 0..<step { matches[index + part] = sources[group.members[group.used] + part] }
        }
        for (members, used) in groups.values {
            guard members.contains(where: { sources[$0..<$0 + step].contains { firstUnknown(in: $0) != nil } }) else {
                continue
            }
            guard step == 1 || members.count == 1 else { throw Ambiguity() }
            if used == members.count { continue }
            try requireRemoval()
            // A new element may be the missing one, changed. Of equal elements, any may be the missing one.
            let first = old.value(at: sources[members[0]])
            let areAlike = members.allSatisfy { old.value(at: sources[$0]).elementsEqual(first) }
            guard step == 2 || (!hasNewElement && (used == 0 || areAlike)) else { throw Ambiguity() }
        }
        return matches
    }
}
