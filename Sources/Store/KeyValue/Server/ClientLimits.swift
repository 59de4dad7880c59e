import ConclaveNet
import ConclaveRaft

package struct ClientLimits: Hashable, Sendable {
    /// Maximum concurrent connections. More are refused with `-ERR max number of clients reached`.
    package var maximumClients = 10_000

    /// Maximum bytes of unfinished commands and transactions across all clients. Nil means an eighth of the server's
    /// memory. Above it, clients in the middle of a long one are disconnected.
    ///
    /// Input that the server has read ahead may take the same amount. Above that, clients wait.
    package var inputBytes: Int?

    /// If the server has a password, a client that has not authenticated within this time is disconnected.
    package var authenticationTime = Duration.seconds(10)

    /// After this time, a connection answers a write with `TIMEOUT` itself. The server's own timeout does not cover the
    /// wait for its applier, as during the replay of a long log.
    package var commandTime: Duration?

    /// How often a server with subscribers checks that it still follows the log.
    package var subscriberCheckInterval = Duration.seconds(3)

    /// Clients with at most this much buffered input are not counted. Also the size of a read while clients wait.
    static let smallInputBytes = 16 << 10
    /// Bytes that are read ahead while earlier commands are executed.
    static let readAheadBytes = 1 << 20
    /// Bytes that are read ahead while the client does not read its replies. Many clients send a whole pipeline before
    /// they read a reply. With a longer pipeline, both sides wait forever.
    static func unreadBytes(within memory: MemoryLimit?) -> Int {
        min(64 << 20, memory.map { $0.totalBytes / 32 } ?? .max)
    }
    /// Maximum total size of the distinct values in one reply.
    static let replyBytes = 512 << 20
    /// Closes the connection of a client that stops responding, for example after a power failure, within two minutes.
    static let probing = Socket.Probing(after: .seconds(idleSecondsBeforeProbing), every: .seconds(20), count: 3)
    static let idleSecondsBeforeProbing = 60
    /// The memory for messages that wait for subscribers. Subscriptions may take the same amount.
    static func subscriberBytes(within memory: MemoryLimit?) -> Int {
        min(1 << 30, memory.map { $0.totalBytes / 16 } ?? .max)
    }
    /// The limit of the `SendQueueBudget`.
    static func sendQueueBytes(within memory: MemoryLimit?) -> Int { memory.map { $0.totalBytes / 16 } ?? .max }

    package init() {}
}
