import ConclaveKeyValue
import ConclaveProgram

/// The commands that a user types at the prompt of `conclave client`. Opens a lost connection again for the next
/// command, unless a transaction was lost with it.
struct PromptSession: ~Copyable {
    private let options: ClientOptions
    private let show: (RESPReply) -> Bool
    private var connection: CommandSession?

    /// Reports it if no server answers. The first command then tries again.
    init(_ options: ClientOptions, show: @escaping (RESPReply) -> Bool) {
        self.options = options
        self.show = show
        do {
            connection = try CommandSession(options, show: show)
        } catch {
            StandardStreams.writeError("conclave: \(error.message)\n")
        }
    }

    var isConnected: Bool { connection != nil }

    /// Sends a command, and shows its replies or reports its failure.
    /// - Throws: `CommandFailure` with `.unavailable` if the connection is lost between WATCH or MULTI and EXEC.
    mutating func run(_ words: [[UInt8]]) throws(CommandFailure) {
        let name = CommandName(words[0][...])
        var needsConnection = name == .multi || name == .watch
        do throws(CommandFailure) {
            var open: CommandSession
            if let kept = connection.take() { open = kept } else { open = try .init(options, show: show) }
            if open.isWatching { needsConnection = name != .unwatch && name != .reset }
            if open.isInTransaction { needsConnection = name != .exec }
            if let rejectionReason = open.rejectionReason(to: words) {
                StandardStreams.writeOutput(rejectionReason + "\n")
            } else {
                _ = try open.run(words)
            }
            connection = consume open
        } catch {
            StandardStreams.writeError("conclave: \(error.message)\n")
            // A new connection would apply the rest of the transaction, without its watches.
            if needsConnection {
                throw CommandFailure(code: .unavailable, message: "the connection is lost: repeat the transaction")
            }
        }
    }
}
