// Parses commands about the connection and the server. They do not use the store.

extension Command {
    static func parseAboutServer(_ name: CommandName, _ request: RESPRequest) throws(ReplyError) -> Command {
        switch name {
        case .ping:
            guard request.count <= 2 else { throw .wrongCount("ping") }
            return .ping(request.count == 2 ? request[1] : nil)
        case .echo: return .echo(request[1])
        case .hello: return .hello(try parseHello(request))
        case .auth:
            guard request.count <= 3 else { throw .syntax }
            let user = request.count == 3 ? request[1] : nil
            return .authenticate(Credentials(user: user, password: request[request.count - 1]))
        case .select:
            try checkDatabase(request[1])
            return .constant(.ok)
        case .quit: return .quit
        case .reset: return .reset
        case .info: return .info(sections: words(request, from: 1).map { $0.text.lowercased() })
        case .command: return .constant(CommandTable.info([]))
        case .subscribe, .unsubscribe, .psubscribe, .punsubscribe:
            return .subscription(
                SubscriptionChange(
                    subscribes: name == .subscribe || name == .psubscribe,
                    isPattern: name == .psubscribe || name == .punsubscribe,
                    names: words(request, from: 1)
                )
            )
        case .role: return .local(.role)
        case .time: return .local(.time)
        case .wait: return try parseWait(request)
        default: throw .unknownCommand(request)
        }
    }

    /// Only database 0 exists.
    static func checkDatabase(_ word: Bytes) throws(ReplyError) {
        guard let index = Int32(exactly: try integer(word)) else {
            throw ReplyError(message: "value is out of range, value must between \(Int32.min) and \(Int32.max)")
        }
        guard index == 0 else { throw ReplyError(message: "DB index is out of range") }
    }

    private static func parseHello(_ request: RESPRequest) throws(ReplyError) -> Hello {
        var hello = Hello()
        guard request.count > 1 else { return hello }
        guard let number = Decimal.parse(request[1]) else {
            throw ReplyError(message: "Protocol version is not an integer or out of range")
        }
        guard let version = RESPVersion(rawValue: Int(number)) else {
            throw ReplyError(code: "NOPROTO", message: "unsupported protocol version")
        }
        hello.version = version
        var index = 2
        while index < request.count {
            let following = request.count - index - 1
            if request[index].isWord("auth"), following >= 2 {
                hello.credentials = Credentials(user: request[index + 1], password: request[index + 2])
                index += 3
            } else if request[index].isWord("setname"), following >= 1 {
                hello.name = try plainWord(request[index + 1], "Client names")
                index += 2
            } else {
                throw ReplyError(message: "Syntax error in HELLO option '\(ReplyError.quote(request[index]))'")
            }
        }
        return hello
    }

    static func parseHelp(_ container: CommandName, _ request: RESPRequest) throws(ReplyError) -> Command {
        guard request[1].isWord("help") else { throw .unknownSubcommand(request[1], of: container.word.uppercased()) }
        try expect(2, request)
        return .constant(CommandTable.help(container))
    }

    static func expect(_ count: Int, _ request: RESPRequest) throws(ReplyError) {
        guard request.count == count else {
            throw .wrongCount("\(request[0].text.lowercased())|\(request[1].text.lowercased())")
        }
    }

    /// Checks that a word can appear in CLIENT INFO: printable ASCII without spaces. The limit is 1024 bytes, because
    /// the connection stores the word.
    static func plainWord(_ word: Bytes, _ what: String) throws(ReplyError) -> Bytes {
        guard word.count <= 1024 else { throw ReplyError(message: "\(what) cannot be longer than 1024 bytes") }
        guard word.allSatisfy({ (0x21...0x7E).contains($0) }) else {
            throw ReplyError(message: "\(what) cannot contain spaces, newlines or special characters.")
        }
        return word
    }
}
