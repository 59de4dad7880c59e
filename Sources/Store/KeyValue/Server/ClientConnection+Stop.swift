import Conclave
import ConclaveRaft

/// The steps of a server's stop. Each is taken for the connections that have outlasted the one before.
///
/// A library that loses its connection sends its whole pipeline again. So all commands of a pipeline must get a reply
/// if one of them is applied.
enum ClientStop: CaseIterable, Sendable {
    /// Reads on until the client is quiet between two commands. The replies wait meanwhile, so that the client
    /// finishes its pipeline and begins no other.
    case awaitQuiet
    /// Reads nothing more, and answers the commands that have arrived. If the client is still sending a pipeline, it
    /// reads on instead, and refuses the rest.
    case endInput
    /// Answers them with errors, without waiting for the cluster.
    case giveUp
}

extension ClientConnection {
    private static let quietTime = Duration.milliseconds(250)
    /// A client that has begun no command for this long is not in the middle of a pipeline.
    private static let idleMicroseconds = 1_000_000
    /// A client that sends less during the first step may only be one that does not wait for its replies.
    private static let pipelineBytes = 256 << 10

    var holdsReplies: Bool {
        guard quietBytes != nil, input == .open, refusal != .failure(.stopping) else { return false }
        return replies.isEncoded && replies.bytes.count < Self.chunkBytes
    }

    private var isSendingPipeline: Bool {
        guard input == .open, let io else { return false }
        let newBytes = activity.receivedBytes - bytesBeforeStop
        if newBytes > 0, partialCommandBytes > 0 { return true }
        return newBytes >= Self.pipelineBytes || unparsedBytes(io) >= Self.chunkBytes
    }

    /// Call this and `checkQuiet` after reading the input that has been reported.
    mutating func stop(_ step: ClientStop, _ context: borrowing ShardContext) {
        guard step == .awaitQuiet else {
            if step == .endInput, isSendingPipeline { stopRefusal = .failure(.stopping) }
            if stopRefusal == nil { endInput() }
            if step == .giveUp { giveUp(.serverStopped, refusing: .failure(.stopping)) }
            return
        }
        bytesBeforeStop = activity.receivedBytes
        let isIdle = Uptime.now.microseconds(since: activity.lastCommandAt) >= Self.idleMicroseconds
        if isIdle, inProgress == nil { quietBytes = activity.receivedBytes }
        checkQuiet(context)
    }

    mutating func checkQuiet(_ context: borrowing ShardContext) {
        guard input == .open, let io else { return }
        // Input behind a group in progress is not parsed yet, and may end in the middle of a command.
        if quietBytes == activity.receivedBytes, unparsedBytes(io) == 0 { return endInput() }
        quietBytes = activity.receivedBytes
        context.after(Self.quietTime, send: .client(myself.slot, .checkQuiet))
    }
}
