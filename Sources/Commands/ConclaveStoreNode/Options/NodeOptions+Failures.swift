import ConclaveProgram
import ConclaveRaft
import ConclaveRaftLog
import RaftCore

extension NodeOptions {
    /// Gives an error at startup its exit code, and advice in terms of the command line.
    func failure(of error: any Error) -> any Error {
        if let damage = Remedy.damage(in: error) {
            return CommandFailure(code: .dataError, message: "\(damage).\n\(advice())")
        }
        return switch error {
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
                    not, check --data.
                    \(advice())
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
        case LogError.incompleteRecovery:
            CommandFailure(
                code: .dataError,
                message: "the recovery of \(dataDirectory) was interrupted. To complete it, run:"
                    + RepairAdvice.lines([RepairAdvice().recovery(of: dataDirectory)]) + RepairAdvice().caveat
            )
        case let error as LogError: CommandFailure(code: error.exitCode, message: "\(error)")
        case let error as DiskError: CommandFailure(code: .ioError, message: "\(error)")
        default: error
        }
    }

    /// What the launcher must know about an error at startup. Nil if a restart may help.
    func problem(of error: any Error, _ failure: any Error) -> NodeProblem? {
        let cause = (error as? RaftNodeError)?.cause ?? error
        if let damage = Remedy.damage(in: cause) { return NodeProblem(.dataLost, damage) }
        // A recovery leaves the other servers with data of the old cluster.
        if case LogError.wrongCluster(let location, let found, _) = cause {
            return NodeProblem(.dataLost, "\(location) belongs to another cluster, \(found)")
        }
        guard let failure = failure as? CommandFailure, failure.code == .dataError else { return nil }
        return NodeProblem(.error, failure.message)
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
