package import Conclave
import ConclaveKeyValue
package import ConclaveNet

/// Sends the page's own writes as an ordinary client, and reports each outcome. All writes set one key.
package struct PageLoad: Behavior {
    package enum Message: Sendable {
        case write(through: UInt64, clients: Int, each: Int)
        /// Starts or stops five writes a second through each server.
        case steady(Bool)
        case tick
        case clientEnded(UInt64)
    }

    /// The limit per server. Writes that would need more clients are not sent.
    private static let maximumClients = 16

    private let servers: [UInt64: SocketAddress]
    private let password: Secret?
    private let page: PageServer
    private var clients: [UInt64: Int] = [:]
    private var timer: ActorTimer?

    /// - Parameter servers: each server's client address.
    package init(servers: [UInt64: SocketAddress], password: Secret?, page: PageServer) {
        self.servers = servers
        self.password = password
        self.page = page
    }

    package mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .write(let id, let clients, let each): for _ in 0..<clients { startClient(of: id, writes: each, context) }
        case .steady(let isOn):
            if let timer { context.cancel(timer) }
            timer = isOn ? context.every(.milliseconds(200)) { .tick } : nil
            page.show(.steadyWrites(isOn))
        // Half of the clients stay free for a burst.
        case .tick:
            for id in servers.keys where clients[id, default: 0] < Self.maximumClients / 2 {
                startClient(of: id, writes: 1, context)
            }
        case .clientEnded(let id): clients[id, default: 0] -= 1
        }
    }

    private mutating func startClient(of id: UInt64, writes: Int, _ context: borrowing Context<Message>) {
        guard let address = servers[id], clients[id, default: 0] < Self.maximumClients else { return }
        let client = try? context.connect(to: address) { [page, password] connection in
            LoadClient(connection: connection, password: password, writesLeft: writes) {
                page.show(.wrote(through: id, $0))
            }
        }
        guard let client else { return page.show(.wrote(through: id, .refused)) }
        clients[id, default: 0] += 1
        context.monitor(client) { _ in .clientEnded(id) }
    }
}

/// Sends one write after another, until one fails.
private struct LoadClient: ConnectionBehavior {
    typealias Message = Never

    let connection: Connection
    /// Nil once the server has answered AUTH.
    var password: Secret?
    var writesLeft: Int
    var parser = RESPReplyParser()
    let report: (PageFrame.WriteOutcome) -> Void

    mutating func started(_ context: borrowing Context<Never>) throws { try sendNext() }

    mutating func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Never>) throws {
        parser.append(bytes)
        guard let reply = try parser.next() else { return }
        if case .failure(let error) = reply {
            report(error.code == "TIMEOUT" || error.code == "UNKNOWN" ? .unknown : .refused)
            return connection.finish()
        }
        if password.take() == nil {
            report(.acknowledged)
            writesLeft -= 1
        }
        if writesLeft > 0 { try sendNext() } else { connection.finish() }
    }

    mutating func inputEnded(_ failure: SocketError?, _ context: borrowing Context<Never>) {
        if case .connect? = failure?.operation { report(.refused) } else { report(.unknown) }
        context.stop()
    }

    private func sendNext() throws {
        var writer = RESPWriter()
        if let password {
            writer.write(command: [Array("AUTH".utf8), password.revealed])
        } else {
            writer.write(command: ["SET", "conclave:page", "\(writesLeft)"].map { Array($0.utf8) })
        }
        try connection.send(writer.bytes)
    }
}
