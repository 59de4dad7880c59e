import ConclaveProgram
import ConclaveRaft
import ConclaveRaftLog
import RaftCore

extension NodeOptions {
    /// Gives an error at startup its exit code, and advice in terms of the command line.
    func failure(of error: any Error) -> any Error {
        switch error {
        case let error as RaftNodeError where error.reason == .sockets:
            CommandFailure(code: .unavailable, message: "\(error)")
        case let error as RaftNodeError: failure(of: error.cause)
        case let error as RaftPortTaken: CommandFailure(code: .unavailable, message: error.reason)
        case is UnconfirmedFounder:
            CommandFailure(
                code: .dataError,
                message: """
                    server \(id.rawValue) has no data in \(dataDirectory), and --peers names no other server that \
                    could confirm that the cluster is new. If this is its first start, pass --new-cluster. If it is \
                    not, put the data back
                    """
            )
        case is TermWithoutData:
            CommandFailure(
                code: .dataError,
                message: """
                    --adopt-term is for a server with data, and server \(id.rawValue) has none in \(dataDirectory); \
                    start it without --adopt-term
                    """
            )
        case let error as LogError: CommandFailure(code: error.exitCode, message: "\(error)")
        case let error as RestoreError: CommandFailure(code: .dataError, message: "\(error)")
        case let error as DiskError: CommandFailure(code: .ioError, message: "\(error)")
        default: error
        }
    }
}

extension LogError {
    fileprivate var exitCode: ExitCode {
        switch self {
        case .wrongCluster, .wrongNode, .unknownVersion, .corrupt, .noServerToRepairFrom, .missing, .lost, .gap,
            .lostEnd, .incompleteRecovery, .snapshotDamaged:
            .dataError
        case .alreadyInUse: .unavailable
        case .diskFull, .io, .failed: .ioError
        }
    }
}
