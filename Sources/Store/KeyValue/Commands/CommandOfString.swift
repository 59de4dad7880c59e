// Parses the string commands that have options.

extension Command {
    static func parseSet(_ request: RESPRequest) throws(ReplyError) -> KeyValueWrite {
        var rule = KeyValueWrite.SetRule()
        if request.count == 3 { return .set(key: request[1], value: request[2], rule) }
        var comparison: KeyValueWrite.Comparison?
        var keepsDeadline = false
        var time: TimeArgument?
        var options = words(request, from: 3)[...]
        while let word = options.popFirst() {
            if word.isWord("nx"), rule.condition != .ifPresent {
                rule.condition = .ifAbsent
            } else if word.isWord("xx"), rule.condition != .ifAbsent {
                rule.condition = .ifPresent
            } else if word.isWord("get") {
                rule.returnsOldValue = true
            } else if word.isWord("keepttl"), time == nil {
                keepsDeadline = true
            } else if let new = self.comparison(word, options.first), rule.condition == .always,
                comparison?.wantsEqual != !new.wantsEqual, comparison?.isDigest != !new.isDigest
            {
                comparison = new
                options.removeFirst()
            } else if !keepsDeadline {
                time = try TimeArgument(option: word, options.popFirst(), after: time)
            } else {
                throw .syntax
            }
        }
        let expiry = try time?.positiveExpiry(in: .set) ?? (keepsDeadline ? .unchanged : .never)
        if comparison == nil, expiry == .never { return .set(key: request[1], value: request[2], rule) }
        return .extendedSet(key: request[1], value: request[2], rule, comparison, expiry)
    }

    /// SETEX and PSETEX.
    static func parseSetWithTime(_ name: CommandName, _ request: RESPRequest) throws(ReplyError) -> KeyValueWrite {
        let time = TimeArgument(word: request[2], isRelative: true, inSeconds: name == .setex)
        return .extendedSet(key: request[1], value: request[3], .init(), nil, try time.positiveExpiry(in: name))
    }

    static func parseGetAndExpire(_ request: RESPRequest) throws(ReplyError) -> Command {
        if request.count == 2 { return .read(.get(key: request[1])) }
        var options = words(request, from: 2)[...]
        var time: TimeArgument?
        if !options.allSatisfy({ $0.isWord("persist") }) {
            while let word = options.popFirst() {
                time = try TimeArgument(option: word, options.popFirst(), after: time)
            }
        }
        do {
            return .write(.getAndExpire(key: request[1], try time?.positiveExpiry(in: .getex) ?? .never))
        } catch {
            return .read(.failIfPresent(key: request[1], message: Bytes(text: error.message), otherwise: nil))
        }
    }

    static func parseDeleteIf(_ request: RESPRequest) throws(ReplyError) -> Command {
        if request.count == 2 { return .write(.delete(keys: [request[1]])) }
        guard request.count == 4 else { throw .wrongCount("delex") }
        if let comparison = comparison(request[2], request[3]) { return .write(.deleteIf(key: request[1], comparison)) }
        let message = Bytes(text: "Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE")
        return .read(.failIfPresent(key: request[1], message: message, otherwise: 0))
    }

    static func parseOverwrite(_ request: RESPRequest) throws(ReplyError) -> KeyValueWrite {
        guard let offset = UInt64(exactly: try integer(request[2])) else {
            throw ReplyError(message: "offset is out of range")
        }
        return .overwrite(key: request[1], offset: offset, part: request[3])
    }

    static func pairs(_ name: CommandName, _ request: RESPRequest) throws(ReplyError) -> [KeyValueWrite.Pair] {
        guard request.count % 2 == 1 else { throw .wrongCount(name.word) }
        return stride(from: 1, to: request.count, by: 2).map { .init(key: request[$0], value: request[$0 + 1]) }
    }

    static func comparison(_ option: Bytes, _ value: Bytes?) -> KeyValueWrite.Comparison? {
        let wantsEqual = option.isWord("ifeq") || option.isWord("ifdeq")
        let isDigest = option.isWord("ifdeq") || option.isWord("ifdne")
        guard let value, wantsEqual || isDigest || option.isWord("ifne") else { return nil }
        return KeyValueWrite.Comparison(value: value, wantsEqual: wantsEqual, isDigest: isDigest)
    }
}
