/// Process exit codes. Codes 64 and above follow sysexits.h.
package enum ExitCode: Int32, Error, Equatable {
    /// Done, or stopped on request.
    case success = 0
    /// A server replied with an error, or is not healthy.
    case errorReply = 1
    /// A cluster or a recorded history violated a guarantee.
    case violation = 2
    /// A simulated or tortured cluster made no progress after its faults were repaired.
    case noProgress = 3
    /// A change may or may not have been made, now or later. Also: a check is undecided.
    case unknownOutcome = 4
    /// The arguments are invalid (EX_USAGE). Nothing was started.
    case usage = 64
    /// The data on disk is corrupt or belongs to another cluster (EX_DATAERR). A restart does not help.
    case dataError = 65
    /// A port is in use, or no server listens there (EX_UNAVAILABLE).
    case unavailable = 69
    /// A bug in this program (EX_SOFTWARE).
    case software = 70
    /// A file could not be read or written (EX_IOERR).
    case ioError = 74
}

/// An error that ends the command. The message says what happened and what to do.
package struct CommandFailure: Error, Equatable {
    package var code: ExitCode
    package var message: String
    /// The original error, for a caller that treats some failures differently. The user does not see it, and `==`
    /// ignores it.
    package var cause: (any Error)?

    package init(code: ExitCode, message: String, cause: (any Error)? = nil) {
        self.code = code
        self.message = message
        self.cause = cause
    }

    package static func == (a: Self, b: Self) -> Bool { a.code == b.code && a.message == b.message }
}
