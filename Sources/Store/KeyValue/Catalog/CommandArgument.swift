/// An argument as COMMAND DOCS describes it. `redis-cli` builds its hints from these.
///
/// The notation is the usual one: `value`, `KEYWORD`, `[optional]`, `(one|other)` and `repeated...`.
struct CommandArgument {
    private var name: String
    private var type: String
    /// The keyword that precedes the value, or that is the whole argument.
    private var token: String?
    private var keyIndex: Int?
    private var flags: [String] = []
    private var parts: [CommandArgument] = []

    /// - Parameter syntax: from `CommandDocumentation`, never from a client.
    static func parse(_ syntax: String) -> [CommandArgument] {
        var rest = syntax[...]
        let arguments = takeSequence(&rest)
        precondition(rest.isEmpty, "unbalanced brackets in \(syntax)")
        return arguments
    }

    var reply: RESPReply {
        .fields([
            "name": .bulk(text: name),
            "type": .bulk(text: type),
            "display_text": parts.isEmpty ? .bulk(text: name) : nil,
            "key_spec_index": keyIndex.map(RESPReply.count),
            "token": token.map(RESPReply.bulk(text:)),
            "flags": flags.isEmpty ? nil : .set(flags.map(RESPReply.simple)),
            "arguments": parts.isEmpty ? nil : .array(parts.map(\.reply)),
        ])
    }

    private static func takeSequence(_ rest: inout Substring) -> [CommandArgument] {
        var arguments: [CommandArgument] = []
        while let first = rest.first, !"|])".contains(first) {
            var argument = "[(".contains(first) ? takeBrackets(&rest) : takeWord(&rest)
            if first == "[" { argument.flags.insert("optional", at: 0) }
            if rest.hasPrefix("...") { argument.flags.append("multiple") }
            arguments.append(argument)
            rest = rest.drop { ". ".contains($0) }
        }
        return arguments
    }

    private static func takeBrackets(_ rest: inout Substring) -> CommandArgument {
        var choices: [CommandArgument] = []
        while "[(|".contains(rest.removeFirst()) {
            var parts = takeSequence(&rest)
            let token = parts.count > 1 && parts[0].type == "pure-token" ? parts.removeFirst().token : nil
            var choice = combine(parts, as: "block")
            choice.token = token ?? choice.token
            choices.append(choice)
        }
        return combine(choices, as: "oneof")
    }

    private static func combine(_ parts: [CommandArgument], as type: String) -> CommandArgument {
        parts.count == 1 ? parts[0] : Self(name: "\(parts[0].name)-\(type)", type: type, parts: parts)
    }

    private static func takeWord(_ rest: inout Substring) -> CommandArgument {
        let word = String(rest.prefix { !" .|])".contains($0) })
        rest.removeFirst(word.count)
        return switch word {
        case word.uppercased(): Self(name: word.lowercased(), type: "pure-token", token: word)
        case "key", "source": Self(name: word, type: "key", keyIndex: 0)
        case "newkey", "destination": Self(name: word, type: "key", keyIndex: 1)
        case "pattern": Self(name: word, type: "pattern")
        case "number": Self(name: word, type: "double")
        case "unix-time-seconds", "unix-time-milliseconds": Self(name: word, type: "unix-time")
        default: Self(name: word, type: integers.contains(word) ? "integer" : "string")
        }
    }

    private static let integers: Set = [
        "client-id", "count", "cursor", "decrement", "end", "first-unanswered", "increment", "index", "milliseconds",
        "numreplicas", "offset", "protover", "seconds", "sequence", "server", "session", "start", "timeout",
    ]
}
