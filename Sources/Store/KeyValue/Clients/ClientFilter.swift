/// Selects connections for CLIENT LIST and CLIENT KILL. A connection must meet all conditions.
package struct ClientFilter: Hashable, Sendable {
    /// Servers do not use the client port, so only the first two kinds ever match.
    enum Kind: String, Sendable {
        case normal, pubsub, master, replica, slave
    }

    var ids: Set<UInt64>?
    var kind: Kind?
    var address: String?
    var localAddress: String?
    var minimumAgeSeconds: Int64 = 0
    var skipsCaller = false

    func matches(_ client: ClientInfo, caller: UInt64, at now: Uptime) -> Bool {
        if skipsCaller, client.id == caller { return false }
        if let ids, !ids.contains(client.id) { return false }
        if let kind, kind != (client.activity.subscriptions.total > 0 ? .pubsub : .normal) { return false }
        if let address, address != client.address { return false }
        if let localAddress, localAddress != client.localAddress { return false }
        return client.ageSeconds(at: now) >= minimumAgeSeconds
    }
}

extension ClientFilter {
    /// `CLIENT LIST [TYPE type | ID id ...]`.
    init(list request: RESPRequest) throws(ReplyError) {
        if request.count == 4, request[2].isWord("type") {
            kind = try Self.kind(request[3])
        } else if request.count > 3, request[2].isWord("id") {
            ids = []
            for word in Command.words(request, from: 3) {
                guard let id = Decimal.parse(word) else { throw ReplyError(message: "Invalid client ID") }
                ids?.insert(UInt64(clamping: id))
            }
        } else if request.count > 2 {
            throw .syntax
        }
    }

    /// `CLIENT KILL filter value [filter value ...]`.
    init(kill request: RESPRequest) throws(ReplyError) {
        skipsCaller = true
        for index in stride(from: 2, to: request.count, by: 2) {
            guard index + 1 < request.count else { throw .syntax }
            let value = request[index + 1]
            switch request[index].keyword {
            case "id":
                guard let id = Decimal.parse(value), id > 0 else {
                    throw ReplyError(message: "client-id should be greater than 0")
                }
                ids = [UInt64(id)]
            case "maxage":
                guard let age = Decimal.parse(value) else {
                    throw ReplyError(message: "maxage is not an integer or out of range")
                }
                guard age > 0 else { throw ReplyError(message: "maxage should be greater than 0") }
                minimumAgeSeconds = age
            case "user":
                guard value.text == "default" else {
                    throw ReplyError(message: "No such user '\(ReplyError.quote(value))'")
                }
            case "type": kind = try Self.kind(value)
            case "addr": address = value.text
            case "laddr": localAddress = value.text
            case "skipme" where value.isWord("yes") || value.isWord("no"): skipsCaller = value.isWord("yes")
            default: throw .syntax
            }
        }
    }

    private static func kind(_ word: Bytes) throws(ReplyError) -> Kind {
        guard let kind = Kind(rawValue: word.keyword) else {
            throw ReplyError(message: "Unknown client type '\(ReplyError.quote(word))'")
        }
        return kind
    }
}
