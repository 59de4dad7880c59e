/// Which arguments of a command are keys, and what the command does with them.
struct KeySpecification: Sendable {
    /// The raw value lists the flags that Redis reports.
    enum Use: String, Sendable {
        case inspect = "RO"
        case read = "RO access"
        case extend = "RW insert"
        case update = "RW update"
        case readAndUpdate = "RW access update"
        case readAndDelete = "RW access delete"
        case compareAndDelete = "RW delete"
        case create = "OW insert"
        case overwrite = "OW update"
        case delete = "RM delete"
        case setWithOptions = "RW access update variable_flags"
        case deleteWithOptions = "RW delete variable_flags"

        var reply: RESPReply { .set(rawValue.split(separator: " ").map { .simple(String($0)) }) }
    }

    let use: Use
    /// The position of the first key. The command's name is at 0.
    var first = 1
    /// Whether keys follow every `step` words up to the end of the command.
    var repeats = false
    var step = 1

    static func one(_ use: Use) -> Self { Self(use: use) }
    static func second(_ use: Use) -> Self { Self(use: use, first: 2) }
    static func all(_ use: Use) -> Self { Self(use: use, repeats: true) }
    static func pairs(_ use: Use) -> Self { Self(use: use, repeats: true, step: 2) }

    /// The position of the last key. -1 is the end of the command.
    var last: Int { repeats ? -1 : first }

    func keys(in request: RESPRequest) -> [Bytes] {
        stride(from: first, to: repeats ? request.count : first + 1, by: step).map { request[$0] }
    }

    /// What this request does with its keys. For SET and DELEX it depends on the options.
    func use(in request: RESPRequest) -> Use {
        switch use {
        case .setWithOptions:
            let options = Command.words(request, from: 3)
            if options.contains(where: { $0.isWord("get") }) { return .readAndUpdate }
            return options.contains { Command.comparison($0, []) != nil } ? .update : .overwrite
        case .deleteWithOptions: return request.count > 2 ? .compareAndDelete : .delete
        default: return use
        }
    }

    var reply: RESPReply {
        let range = RESPReply.fields([
            "lastkey": .integer(repeats ? -1 : 0), "keystep": .count(step), "limit": .count(0),
        ])
        return .fields([
            "flags": use.reply,
            "begin_search": .fields(["type": .bulk(text: "index"), "spec": .fields(["index": .count(first)])]),
            "find_keys": .fields(["type": .bulk(text: "range"), "spec": range]),
        ])
    }
}
