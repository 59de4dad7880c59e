// Parses the key commands that take options.

extension Command {
    /// EXPIRE, PEXPIRE, EXPIREAT and PEXPIREAT.
    static func parseExpire(_ name: CommandName, _ request: RESPRequest) throws(ReplyError) -> KeyValueWrite {
        let options: [(word: StaticString, condition: Expiry.Conditions)] = [
            ("nx", .ifNone), ("xx", .ifAny), ("gt", .ifLater), ("lt", .ifEarlier),
        ]
        var conditions: Expiry.Conditions = []
        for word in words(request, from: 3) {
            guard let option = options.first(where: { word.isWord($0.word) }) else {
                throw ReplyError(message: "Unsupported option \(ReplyError.quote(word))")
            }
            conditions.insert(option.condition)
        }
        if conditions.isStrictSuperset(of: .ifNone) {
            throw ReplyError(message: "NX and XX, GT or LT options at the same time are not compatible")
        }
        if conditions.isSuperset(of: [.ifLater, .ifEarlier]) {
            throw ReplyError(message: "GT and LT options at the same time are not compatible")
        }
        let time = TimeArgument(
            word: request[2],
            isRelative: name == .expire || name == .pexpire,
            inSeconds: name == .expire || name == .expireat
        )
        return .expire(key: request[1], try time.expiry(in: name), conditions)
    }

    static func parseCopy(_ request: RESPRequest) throws(ReplyError) -> KeyValueWrite {
        var replaces = false
        var options = words(request, from: 3)[...]
        while let word = options.popFirst() {
            if word.isWord("replace") {
                replaces = true
                continue
            }
            guard word.isWord("db"), let number = options.popFirst() else { throw .syntax }
            try checkDatabase(number)
        }
        guard request[1] != request[2] else { throw ReplyError(message: "source and destination objects are the same") }
        return .copy(key: request[1], to: request[2], replaces: replaces)
    }

    static func parseScan(_ request: RESPRequest) throws(ReplyError) -> KeyValueRead {
        guard let cursor = UInt64(request[1].text) else { throw ReplyError(message: "invalid cursor") }
        var pattern = Bytes(text: "*")
        var count: Int64 = 10
        var wantsStrings = true
        var options = words(request, from: 2)[...]
        while let word = options.popFirst() {
            if word.isWord("novalues") { throw ReplyError(message: "NOVALUES option can only be used in HSCAN") }
            guard let argument = options.popFirst() else { throw .syntax }
            if word.isWord("match") {
                pattern = argument
            } else if word.isWord("count") {
                count = try integer(argument)
                guard count > 0 else { throw .syntax }
            } else if word.isWord("type") {
                wantsStrings = argument.isWord("string")
            } else {
                throw .syntax
            }
        }
        // All values are strings. For any other type, use the pattern `[]`, which matches no key.
        return .scan(cursor: cursor, pattern: wantsStrings ? pattern : Bytes(text: "[]"), count: count)
    }
}
