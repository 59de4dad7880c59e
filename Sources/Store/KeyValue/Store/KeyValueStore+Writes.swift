extension KeyValueStore {
    /// Applies one write of the current batch. Returns the client's reply. A refused write changes nothing.
    @discardableResult
    package mutating func apply(_ write: KeyValueWrite) -> RESPReply {
        do { return try perform(write) } catch { return .failure(error) }
    }

    private mutating func perform(_ write: KeyValueWrite) throws(ReplyError) -> RESPReply {
        switch write {
        case .set(let key, let value, let rule): return set(key, value, rule)
        case .extendedSet(let key, let value, let rule, let comparison, let expiry):
            if let comparison, try !holds(comparison, for: key) {
                return rule.returnsOldValue ? .value(self.value(of: key)) : .null
            }
            return set(key, value, rule, expiry)
        case .setAll(let list):
            for pair in list { _ = set(pair.key, pair.value, .init()) }
            return .ok
        case .setAllIfAbsent(let list):
            guard list.allSatisfy({ record(of: $0.key) == nil }) else { return .integer(0) }
            apply(.setAll(list))
            return .integer(1)
        case .add(let key, let amount): return add(key, amount)
        case .addFloat(let key, let amount): return try add(key, float: amount)
        case .append(let key, let suffix): return append(key, suffix)
        case .overwrite(let key, let offset, let part): return try overwrite(key, from: offset, with: part)
        case .delete(let keys): return .integer(keys.reduce(0) { $0 + (delete($1) == nil ? 0 : 1) })
        case .deleteIf(let key, let comparison):
            return try .integer(holds(comparison, for: key) && delete(key) != nil ? 1 : 0)
        case .getAndDelete(let key): return .value(delete(key)?.value)
        case .deleteAll:
            removeAll()
            return .ok
        case .expire(let key, let expiry, let conditions): return try .integer(expire(key, expiry, conditions) ? 1 : 0)
        case .getAndExpire(let key, let expiry):
            if expiry.deadline(now: time, shift: timeShift, current: nil) ?? .max <= time {
                return .value(delete(key)?.value)
            }
            // Reads the value last, because changing a pair copies it while its value is shared.
            _ = try expire(key, expiry, [])
            return .value(value(of: key))
        case .rename(let key, let target, let replaces): return try rename(key, to: target, replaces: replaces)
        case .copy(let key, let target, let replaces): return try copy(key, to: target, replaces: replaces)
        case .publish(let channel, let message):
            return .integer(Int64(listener?.deliver(.message(channel: channel, payload: message)) ?? 0))
        case .read(let read): return answer(read)
        case .requireUnchanged(let watches): return watches.allSatisfy(isUnchanged) ? .ok : .null
        case .repairTime(let timeOfDay): return .integer(repairTime(timeOfDay: timeOfDay))
        case .selectKeyEvents(let selection):
            keyEvents = selection
            return .ok
        }
    }

    // MARK: Values

    private mutating func holds(_ comparison: KeyValueWrite.Comparison, for key: Bytes) throws(ReplyError) -> Bool {
        guard let value = value(of: key) else { return !comparison.wantsEqual }
        guard comparison.isDigest else { return (value == comparison.value) == comparison.wantsEqual }
        guard comparison.value.count == ValueDigest.digitCount else { throw .invalidDigest }
        try work.spend(bytes: value.count)
        return ValueDigest.matches(comparison.value, value) == comparison.wantsEqual
    }

    private mutating func set(
        _ key: Bytes,
        _ value: Bytes,
        _ rule: KeyValueWrite.SetRule,
        _ expiry: Expiry = .never
    ) -> RESPReply {
        let place = locate(key)
        let old = rule.returnsOldValue ? RESPReply.value(pairs[place]?.value) : nil
        if rule.condition == (place.isOccupied ? .ifAbsent : .ifPresent) { return old ?? .null }
        let deadline = expiry.deadline(
            now: time,
            shift: timeShift,
            current: expiry == .unchanged ? pairs[place]?.deadline : nil
        )
        let isNewDeadline = deadline != nil && expiry != .unchanged
        if isNewDeadline, let deadline, deadline <= time {
            remove(at: place, .del)
        } else {
            put(key, value, deadline: deadline, at: place)
            if place.isOccupied { emit(.overwritten, key) }
            emit(.set, key)
            if isNewDeadline { emit(.expire, key) }
        }
        return old ?? .ok
    }

    private mutating func add(_ key: Bytes, _ amount: Int64) -> RESPReply {
        let place = locate(key)
        var sum = amount
        if let value = pairs[place]?.value {
            guard let old = Decimal.parse(value) else { return .failure(.notAnInteger) }
            let (new, overflow) = old.addingReportingOverflow(amount)
            if overflow { return .failure(.overflow) }
            sum = new
        }
        var digits: [UInt8] = []
        Decimal.append(sum, to: &digits)
        let deadline = pairs[place]?.deadline
        put(key, digits[...], deadline: deadline, at: place)
        emit(.incrby, key)
        return .integer(sum)
    }

    private mutating func add(_ key: Bytes, float amount: Bytes) throws(ReplyError) -> RESPReply {
        try work.spend(bytes: WorkBudget.floatBytes)
        let place = locate(key)
        let old = pairs[place]?.value ?? [ASCII.zero]
        let sum = try FixedPoint.sum(old, amount)[...]
        try requireCapacity(forBytes: sum.count - old.count)
        put(key, sum, deadline: pairs[place]?.deadline, at: place)
        emit(.incrbyfloat, key)
        return .bulk(sum)
    }

    private mutating func append(_ key: Bytes, _ suffix: Bytes) -> RESPReply {
        let place = locate(key)
        let size = (pairs[place]?.valueCount ?? 0) + suffix.count
        guard size <= Self.valueSizeBytesLimit else { return .failure(.tooLongValue) }
        if place.isOccupied {
            change(at: place) { $0.appendToValue(suffix) }
        } else {
            put(key, suffix, deadline: nil, at: place)
        }
        emit(.append, key)
        return .integer(Int64(size))
    }

    private mutating func overwrite(_ key: Bytes, from offset: UInt64, with part: Bytes) throws(ReplyError) -> RESPReply
    {
        let place = locate(key)
        let size = pairs[place]?.valueCount ?? 0
        if part.isEmpty { return .integer(Int64(size)) }
        guard offset <= Self.valueSizeBytesLimit - part.count else { return .failure(.tooLongValue) }
        let end = Int(offset) + part.count
        try requireCapacity(forBytes: end - size)
        try work.spend(bytes: Int(offset) - size)
        if !place.isOccupied { put(key, [], deadline: nil, at: place) }
        change(at: pairs.find(key)) { $0.overwriteValue(from: Int(offset), with: part) }
        emit(.setrange, key)
        return .integer(Int64(max(size, end)))
    }

    // MARK: Keys

    private mutating func delete(_ key: Bytes) -> PairRecord? { remove(at: locate(key), .del) }

    /// Returns whether the key was changed.
    private mutating func expire(_ key: Bytes, _ expiry: Expiry, _ conditions: Expiry.Conditions) throws(ReplyError)
        -> Bool
    {
        let place = locate(key)
        let current = pairs[place]?.deadline
        let deadline = expiry.deadline(now: time, shift: timeShift, current: current)
        let isAllowed = deadline.map { conditions.allow($0, replacing: current) } ?? (current != nil)
        guard place.isOccupied, isAllowed else { return false }
        if let deadline, deadline <= time {
            remove(at: place, .del)
        } else {
            if current == nil { try requireCapacityForDeadline() }
            change(at: place) { $0.deadline = deadline }
            emit(deadline == nil ? .persist : .expire, key)
        }
        return true
    }

    private mutating func rename(_ key: Bytes, to target: Bytes, replaces: Bool) throws(ReplyError) -> RESPReply {
        guard let source = record(of: key) else { return .error("ERR", "no such key") }
        guard replaces || record(of: target) == nil else { return .integer(0) }
        if key != target {
            let isOverwritten = try create(target, like: source)
            remove(at: pairs.find(key), .renameFrom)
            emit(.renameTo, target)
            if isOverwritten { emit(.overwritten, target) }
        }
        return replaces ? .ok : .integer(1)
    }

    private mutating func copy(_ key: Bytes, to target: Bytes, replaces: Bool) throws(ReplyError) -> RESPReply {
        let replacedBytes = record(of: target)?.valueCount
        guard let source = record(of: key), replaces || replacedBytes == nil else { return .integer(0) }
        try requireCapacity(forBytes: source.valueCount - (replacedBytes ?? 0))
        let isOverwritten = try create(target, like: source)
        emit(.copyTo, target)
        if isOverwritten { emit(.overwritten, target) }
        return .integer(1)
    }

    /// As in Redis, the key counts as new even if it replaces one. Returns whether it does.
    private mutating func create(_ key: Bytes, like source: PairRecord) throws(ReplyError) -> Bool {
        try work.spend(bytes: source.valueCount)
        let replaced = remove(at: locate(key), nil)
        put(key, source.value, deadline: source.deadline, at: pairs.find(key))
        return replaced != nil
    }

    private func isUnchanged(_ watch: Watch) -> Bool {
        guard let record = pairs[pairs.find(watch.key)] else {
            return !watch.existed && !history.mayHaveCreatedAndDeleted(watch.key, after: watch.revision)
        }
        return record.revision <= watch.revision && watch.existed != record.isOverdue(at: time)
    }
}
