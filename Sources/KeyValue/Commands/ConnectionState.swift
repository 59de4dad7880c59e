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
    /// Empty if the client set none.
    package private(set) var name = ""
    package private(set) var libraryName = ""
    package private(set) var libraryVersion = ""
    package private(set) var isAuthenticated: Bool
    private let password: Secret?
    private let settings: ServerSettings

    package init(
        id: UInt64,
        address: String,
        localAddress: String,
        settings: ServerSettings = ServerSettings(),
        password: Secret? = nil
    ) {
        self.password = password
        isAuthenticated = password == nil
        self.settings = settings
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
        /// Propose this. The reply is the session's number or OK.
        case session(Command.Session)
        /// Pass this to the server and send its reply.
        case cluster(Command.Cluster)
        /// Send `ServerFacts.reply(sections:)`.
        case info(sections: [String])
        /// Send this reply, then close the connection and ignore further input.
        case close(after: RESPReply)
        /// Close the connection: the client sends HTTP. See `BrowserRequest`.
        case refuseBrowser
    }

    package mutating func handle(_ request: RESPRequest) -> Handling {
        if request.isInline, BrowserRequest.isRequestLine(request) { return .refuseBrowser }
        if !isAuthenticated, let name = CommandName(request[0]), ![.auth, .hello, .quit, .reset].contains(name) {
            return .reply(.failure(.notAuthenticated))
        }
        do {
            return handle(try Command.parse(request))
        } catch {
            return BrowserRequest.isSign(request[0]) ? .refuseBrowser : .reply(.failure(error))
        }
    }

    package mutating func handle(_ command: consuming Command) -> Handling {
        switch command {
        case .write(let write): return .write(write)
        case .read(let read): return .read(read)
        case .once(let label, let write): return .once(label, write)
        case .session(let request): return .session(request)
        case .cluster(let request): return .cluster(request)
        case .ping(let message): return .reply(message.map { .bulk($0) } ?? .simple("PONG"))
        case .echo(let message): return .reply(.bulk(message))
        case .hello(let hello): return .reply(greet(hello))
        case .authenticate(let credentials):
            if password == nil, credentials.user == nil { return .reply(.failure(.noPassword)) }
            return .reply(authenticate(credentials) ? .ok : .failure(.wrongPassword))
        case .select(let index):
            return .reply(index == 0 ? .ok : .error("ERR", "DB index is out of range"))
        case .quit: return .close(after: .ok)
        case .reset:
            version = .two
            name = ""
            isAuthenticated = password == nil
            return .reply(.simple("RESET"))
        case .client(let command): return .reply(handle(command))
        case .commands(let question): return .reply(question.reply)
        case .configGet(let patterns): return .reply(settings.matching(patterns))
        case .info(let sections): return .info(sections: sections)
        case .help(let help): return .reply(help.reply)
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
        if let name = hello.name { self.name = name.text }
        if let version = hello.version { self.version = version }
        // Clients see one Redis server that accepts writes, whichever server they are connected to.
        return .map([
            RESPReply.Pair(.bulk(text: "server"), .bulk(text: "redis")),
            RESPReply.Pair(.bulk(text: "version"), .bulk(text: ServerFacts.redisVersion)),
            RESPReply.Pair(.bulk(text: "proto"), .integer(Int64(version.rawValue))),
            RESPReply.Pair(.bulk(text: "id"), .integer(Int64(id))),
            RESPReply.Pair(.bulk(text: "mode"), .bulk(text: "standalone")),
            RESPReply.Pair(.bulk(text: "role"), .bulk(text: "master")),
            RESPReply.Pair(.bulk(text: "modules"), .array([])),
        ])
    }

    private mutating func handle(_ command: Command.Client) -> RESPReply {
        switch command {
        case .id: return .integer(Int64(id))
        case .info: return .verbatim(format: "txt", text: Bytes(text: description + "\n"))
        case .getName: return name.isEmpty ? .null : .bulk(text: name)
        case .setName(let name):
            self.name = name.text
            return .ok
        case .setLibrary(.name, let text):
            libraryName = text.text
            return .ok
        case .setLibrary(.version, let text):
            libraryVersion = text.text
            return .ok
        }
    }
}

extension ConnectionState: CustomStringConvertible {
    /// The text of CLIENT INFO, with the fields of Redis that apply here.
    package var description: String {
        "id=\(id) addr=\(address) laddr=\(localAddress) name=\(name) flags=N db=0 sub=0 psub=0 multi=-1"
            + " user=default resp=\(version.rawValue) lib-name=\(libraryName) lib-ver=\(libraryVersion)"
    }
}
