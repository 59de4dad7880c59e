import ConclaveAdmin
import ConclaveKeyValue
import ConclaveNet
import ConclaveProgram
import ConclaveText
import Dispatch
import Foundation
import Synchronization

/// The clients of a torture run, and the clock of its history.
///
/// Each client is a thread with a blocking socket, so that the record does not depend on the actors under test.
final class TortureClients: Sendable {
    private static let timeoutSeconds = 3
    /// The pause between two calls in seconds. It keeps the history at about 100 calls per second per client.
    private static let pause = 0.0...0.016
    private static let retrySeconds = 0.02

    private let count: Int
    private let archive: HistoryArchive
    private let start = ContinuousClock.now
    private let threads = DispatchGroup()
    private let stopped = StopFlag()
    private let state: Mutex<State>

    private struct State {
        var servers: [SocketAddress]
        var workload: Workload
        var availability = Availability()
        var unexpectedReply: Finding?
    }

    /// Starts the clients.
    init(count: Int, servers: [SocketAddress], seed: UInt64, archive: HistoryArchive) {
        self.count = count
        self.archive = archive
        let workload = Workload(clients: count, servers: servers.count, seed: seed)
        state = Mutex(State(servers: servers, workload: workload))
        for client in 1...count {
            threads.enter()
            Thread.detachNewThread { [self] in
                run(client)
                threads.leave()
            }
        }
    }

    var now: Duration { ContinuousClock.now - start }
    /// The time in the history.
    var microseconds: UInt64 { UInt64(now / .microseconds(1)) }
    var availability: Availability { state.withLock { $0.availability } }
    var unexpectedReply: Finding? { state.withLock { $0.unexpectedReply } }

    /// Sets the servers for new connections.
    func use(_ servers: [SocketAddress]) { state.withLock { $0.servers = servers } }

    func faultBegan(_ kind: TortureKind) { state.withLock { $0.availability.faultBegan(kind, at: now) } }
    func faultEnded() { state.withLock { $0.availability.faultEnded(at: now) } }
    func recovered() { state.withLock { $0.availability.recovered() } }

    /// Waits for the open calls, and judges the remaining keys. Call this once.
    func finish() {
        state.withLock { $0.availability.advance(to: now) }
        stopped.raise()
        threads.wait()
        for key in state.withLock({ $0.workload.remainingKeys }) { archive.add(key) }
    }

    private func run(_ client: Int) {
        var place = client - 1
        while !stopped.isUp {
            let servers = state.withLock { $0.servers }
            try? call(servers[place % servers.count], as: client)
            // A client stays with a faulty server, which is the most likely one to answer wrongly. It moves only if
            // some servers have no client.
            if count < servers.count { place += 1 }
            Thread.sleep(forTimeInterval: Self.retrySeconds)
        }
    }

    /// Makes calls until one fails. The connection then closes, so that no late reply is mistaken for the next one.
    private func call(_ server: SocketAddress, as client: Int) throws(CommandFailure) {
        var connection = try RESPClient.open(ClientOptions(port: server.port, timeoutSeconds: Self.timeoutSeconds))
        while !stopped.isUp {
            let call = state.withLock { $0.workload.begin(client: client, at: microseconds) }
            let result = record(try? connection.ask(call.command), to: call)
            guard result == .read || result == .written else { return }
            Thread.sleep(forTimeInterval: .random(in: Self.pause))
        }
    }

    private func record(_ reply: RESPReply?, to call: Workload.OpenCall) -> CallResult {
        let (result, complete) = state.withLock { state in
            let ended = state.workload.end(call, reply: reply, at: microseconds)
            if ended.result == .written { state.availability.writeAcknowledged(at: now) }
            if ended.result == .unexpected, state.unexpectedReply == nil, let reply {
                let command = call.command.joined(separator: " ")
                let text =
                    if case .failure(let error) = reply { "\(error.code) \(error.message)".printable } else {
                        "\(reply)"
                    }
                state.unexpectedReply = Finding(.serverFailed, "\(command) returned \(text)")
            }
            return ended
        }
        if let complete { archive.add(complete) }
        return result
    }
}
