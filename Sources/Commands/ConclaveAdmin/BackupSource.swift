import ConclaveKeyValue
import ConclaveNet
import ConclaveProgram

/// The connection to a server that sends a backup. A transfer may take any time, but silence has limits.
///
/// A server is silent while it writes a snapshot. A ping on a second connection tells it from one that has vanished.
/// A healthy server also pauses a download while it writes another snapshot. So the last server that is left to try may
/// pause for `snapshotSeconds`, and the others only for `stallSeconds`.
struct BackupSource: ~Copyable {
    /// The silence before each ping.
    private static let pingSeconds = 5
    /// How long a server that answers pings may take to write a snapshot.
    private static let snapshotSeconds = 600
    /// How long such a server may interrupt a download, if another server can be tried.
    private static let stallSeconds = 20

    private let address: HostAddress
    private let options: AdminOptions
    private let isLast: Bool
    private var connection: RESPClient

    /// - Parameter isLast: whether no other server is left to try.
    init(_ address: HostAddress, _ options: AdminOptions, isLast: Bool) throws(CommandFailure) {
        connection = try Inquiry.connect(
            to: address,
            password: options.password,
            timeoutSeconds: Self.pingSeconds,
            options.timeouts
        )
        self.address = address
        self.options = options
        self.isLast = isLast
    }

    mutating func open() throws(CommandFailure) -> RESPReply {
        try ask(["OPEN"], silentSeconds: Self.snapshotSeconds)
    }

    /// The chunk may have to wait until the server has written another snapshot.
    mutating func read(_ id: Int64, at offset: Int) throws(CommandFailure) -> RESPReply {
        try ask(["READ", "\(id)", "\(offset)"], silentSeconds: isLast ? Self.snapshotSeconds : Self.stallSeconds)
    }

    private mutating func ask(_ words: [String], silentSeconds limit: Int) throws(CommandFailure) -> RESPReply {
        let address = address
        let options = options
        return try connection.ask((["RAFT.SNAPSHOT"] + words).map { Array($0.utf8) }) { seconds in
            seconds < limit && Self.isAlive(address, options)
        }
    }

    /// An error reply counts too, for example from a server that has too many clients.
    private static func isAlive(_ address: HostAddress, _ options: AdminOptions) -> Bool {
        let answer = Inquiry.ask(
            address,
            ["PING"],
            password: options.password,
            timeoutSeconds: pingSeconds,
            options.timeouts
        )
        guard case .failure(let failure) = answer.result else { return true }
        return failure.code == .errorReply
    }
}
