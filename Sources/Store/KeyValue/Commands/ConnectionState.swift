package import ConclaveNet
package import ConclaveRaft

/// The state of one client connection, and how it handles each command. A value without a socket or a clock.
///
/// The caller parses the received bytes with `RESPParser`, passes each request to `handle`, and sends the replies in
/// the order of the requests. It must encode each reply in the `version` that is set right after `handle` returns.
package struct ConnectionState: Sendable {
    /// Unique while the server runs.
    package let id: UInt64
    /// The client's address and the server's address, as `host:port`.
    package let address: String
    package let localAddress: String
    package private(set) var version = RESPVersion.two
    private(set) var labels = ClientInfo.Labels()
    /// The caller sets this after each `subscription`.
    var subscriptions = SubscriptionCounts()
    var meter = CommandMeter()
    package private(set) var isAuthenticated: Bool
    var transaction = Transaction()
    private let password: Secret?
    /// The last SELECT was refused. Libraries continue regardless, and would use the keys of database 0.
    private var isInMissingDatabase = false

    package init(id: UInt64, address: String, localAddress: String, password: Secret? = nil) {
        self.password = password
        isAuthenticated = password == nil
        self.id = id
        self.address = address
        self.localAddress = localAddress
    }

    package enum Handling: Hashable, Sendable {
        case reply(RESPReply)
        /// Propose this write. Applying it returns the reply.
        case write(KeyValueWrite)
        /// Answer this from the store with a linearizable read.
        case read(KeyValueRead)
        /// Propose this session write. A retry gets the original reply.
        case once(SessionCommand, KeyValueWrite)
        case transaction(TransactionRequest)
        /// Propose this. The reply is the session's number or OK.
        case session(Command.Session)
        /// Pass this to the server and send its reply.
        case cluster(Command.Cluster)
        /// Answer this from what the server knows.
        case local(Command.Local)
        /// Reply when enough replicas have the earlier writes.
        case wait(Command.Wait)
        /// Apply this and send its confirmations before the next request is handled.
        case subscription(SubscriptionChange)
        /// Send `ServerInfo.reply(sections:)`.
        case info(sections: [String])
        /// Send this reply, then close the connection and ignore further input.
        case close(after: RESPReply)
        /// Close the connection: the client sends HTTP. See `BrowserRequest`.
        case refuseBrowser
    }

    /// - Parameter isPipelined: whether the request has arrived together with another one.
    package mutating func handle(_ request: RESPRequest, isPipelined: Bool = false) -> Handling {
        if request.isInline, BrowserRequest.isRequestLine(request) { return .refuseBrowser }
        do {
            let id = try CommandID(request)
            try admit(id)
            meter.parsed = (id, request)
            if id.name == .select { select(request[1]) }
            if transaction.isOpen, let reply = transaction.enqueue(id, request) { return .reply(reply) }
            return handle(try Command.parse(id, request))
        } catch {
            if BrowserRequest.isSign(request[0]) { return .refuseBrowser }
            let refusal = isPipelined ? MissingCommands.inPipeline(error, of: request[0]) : error
            return .reply(transaction.reject(request, refusal))
        }
    }

    /// RESP2 cannot tell messages from replies, so a subscriber may use only a few commands.
    private var isInSubscriberMode: Bool { subscriptions.total > 0 && version == .two }

    private func admit(_ id: CommandID) throws(ReplyError) {
        guard isAuthenticated || id.specification.flags.contains(.noAuth) else { throw .notAuthenticated }
        if isInMissingDatabase, id.usesKeys { throw .wrongDatabase }
        guard isInSubscriberMode else { return }
        switch id.name {
        case .subscribe, .unsubscribe, .psubscribe, .punsubscribe, .ping, .quit, .reset: break
        default: throw .notForSubscribers(id.word)
        }
    }

    /// A transaction may never run, so a SELECT inside it does not end a refusal.
    private mutating func select(_ database: Bytes) {
        let exists = (try? Command.checkDatabase(database)) != nil
        isInMissingDatabase = !exists || isInMissingDatabase && transaction.isOpen
    }

    package mutating func handle(_ command: consuming Command) -> Handling {
        switch command {
        case .write(let write): return .write(write)
        case .read(let read): return .read(read)
        case .once(let label, let write): return .once(label, write)
        case .transaction(let control): return transaction.handle(control)
        case .session(let request): return .session(request)
        case .cluster(let request): return .cluster(request)
        case .ping(let message):
            if isInSubscriberMode { return .reply(.array([.bulk(text: "pong"), .bulk(message ?? [])])) }
            return .reply(message.map { .bulk($0) } ?? .simple("PONG"))
        case .echo(let message): return .reply(.bulk(message))
        case .hello(let hello): return .reply(greet(hello))
        case .authenticate(let credentials):
            if password == nil, credentials.user == nil { return .reply(.failure(.noPassword)) }
            return .reply(authenticate(credentials) ? .ok : .failure(.wrongPassword))
        case .quit: return .close(after: .ok)
        case .reset:
            transaction = Transaction()
            isInMissingDatabase = false
            version = .two
            labels = ClientInfo.Labels(libraryName: labels.libraryName, libraryVersion: labels.libraryVersion)
            subscriptions = SubscriptionCounts()
            isAuthenticated = password == nil
            return .local(.reset)
        case .client(let command): return handle(command)
        case .local(let command): return .local(command)
        case .wait(let wait): return .wait(wait)
        case .subscription(let change): return .subscription(change)
        case .info(let sections): return .info(sections: sections)
        case .constant(let reply): return .reply(reply)
        }
    }

    /// The only user is `default`. After a failed attempt, an authenticated client stays authenticated.
    private mutating func authenticate(_ credentials: Command.Credentials) -> Bool {
        if let user = credentials.user, !user.elementsEqual("default".utf8) { return false }
        if let password, !password.matches(credentials.password) { return false }
        isAuthenticated = true
        return true
    }

    private mutating func greet(_ hello: Command.Hello) -> RESPReply {
        if let credentials = hello.credentials, !authenticate(credentials) { return .failure(.wrongPassword) }
        guard isAuthenticated else { return .failure(.helloNotAuthenticated) }
        if let name = hello.name { labels.name = name.text }
        if let version = hello.version { self.version = version }
        // Clients see one Redis server that accepts writes, whichever server they are connected to.
        return .map([
            RESPReply.Pair(.bulk(text: "server"), .bulk(text: "redis")),
            RESPReply.Pair(.bulk(text: "version"), .bulk(text: ServerInfo.redisVersion)),
            RESPReply.Pair(.bulk(text: "proto"), .integer(Int64(version.rawValue))),
            RESPReply.Pair(.bulk(text: "id"), .integer(Int64(id))),
            RESPReply.Pair(.bulk(text: "mode"), .bulk(text: "standalone")),
            RESPReply.Pair(.bulk(text: "role"), .bulk(text: "master")),
            RESPReply.Pair(.bulk(text: "modules"), .array([])),
        ])
    }

    private mutating func handle(_ command: Command.Client) -> Handling {
        switch command {
        case .id: return .reply(.integer(Int64(id)))
        case .info: return .local(.listClients(ClientFilter(ids: [id])))
        case .getName: return .reply(labels.name.isEmpty ? .null : .bulk(text: labels.name))
        case .setName(let name): labels.name = name.text
        case .setLibrary(.name, let text): labels.libraryName = text.text
        case .setLibrary(.version, let text): labels.libraryVersion = text.text
        case .setNoEvict(let isOn): labels.isNoEvict = isOn
        case .setNoTouch(let isOn): labels.isNoTouch = isOn
        }
        return .reply(.ok)
    }
}
