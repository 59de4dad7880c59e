// Errors and exit reasons on the wire.

import Conclave
import ConclaveCoding

/// An `AskError` keeps its case on another server. Every other error becomes a `RemoteError`.
enum TravelingError {
    case ask(AskError)
    case other(RemoteError)

    init(_ error: any Error) { self = (error as? AskError).map { .ask($0.traveling) } ?? .other(RemoteError(error)) }

    var error: any Error {
        switch self {
        case .ask(let error): error
        case .other(let error): error
        }
    }
}

extension RemoteError {
    /// Runs the error's `description`, so the caller must hold no lock.
    package init(_ error: any Error) {
        let own = ((error as? CodingFailure)?.underlying ?? error) as? RemoteError
        self = own ?? RemoteError(typeName: "\(type(of: error))", text: "\(error)")
    }
}

extension ExitReason {
    /// The reason with a `RemoteError` in place of its error.
    var traveling: ExitReason { if case .failed(let error) = self { .failed(RemoteError(error)) } else { self } }
}

extension AskError {
    var traveling: AskError {
        switch self {
        case .stopped(let reason): .stopped(reason.traveling)
        case .restarted(let reason): .restarted(after: reason.traveling)
        case .timeout, .noProcess, .unanswered, .selfCall, .mailboxFull: self
        }
    }
}

private enum ReasonTag: UInt8 { case normal, shutdown, failed, killed, noProcess, noConnection }
private enum AskErrorTag: UInt8 { case timeout, noProcess, stopped, restarted, unanswered, selfCall, mailboxFull }

extension [UInt8] {
    mutating func append(_ error: TravelingError) {
        switch error {
        case .ask(let error):
            append(0)
            append(error)
        case .other(let error):
            append(1)
            append(error)
        }
    }

    mutating func append(_ error: AskError) {
        let (tag, reason): (AskErrorTag, ExitReason?) =
            switch error {
            case .timeout: (.timeout, nil)
            case .noProcess: (.noProcess, nil)
            case .stopped(let reason): (.stopped, reason)
            case .restarted(let reason): (.restarted, reason)
            case .unanswered: (.unanswered, nil)
            case .selfCall: (.selfCall, nil)
            case .mailboxFull: (.mailboxFull, nil)
            }
        append(tag.rawValue)
        if let reason { append(reason) }
    }

    mutating func append(_ reason: ExitReason) {
        let tag: ReasonTag =
            switch reason {
            case .normal: .normal
            case .shutdown: .shutdown
            case .failed: .failed
            case .killed: .killed
            case .noProcess: .noProcess
            case .noConnection: .noConnection
            }
        append(tag.rawValue)
        if case .failed(let error) = reason { append(RemoteError(error)) }
    }

    private mutating func append(_ error: RemoteError) {
        append(text: error.typeName)
        append(text: error.text)
    }
}

extension RecordReader {
    mutating func travelingError() throws(AssociationEnd) -> TravelingError {
        try size(atMost: 1) == 0 ? .ask(askError()) : .other(remoteError())
    }

    mutating func askError() throws(AssociationEnd) -> AskError {
        switch try choice() as AskErrorTag {
        case .timeout: .timeout
        case .noProcess: .noProcess
        case .stopped: .stopped(try exitReason())
        case .restarted: .restarted(after: try exitReason())
        case .unanswered: .unanswered
        case .selfCall: .selfCall
        case .mailboxFull: .mailboxFull
        }
    }

    mutating func exitReason() throws(AssociationEnd) -> ExitReason {
        switch try choice() as ReasonTag {
        case .normal: .normal
        case .shutdown: .shutdown
        case .failed: .failed(try remoteError())
        case .killed: .killed
        case .noProcess: .noProcess
        case .noConnection: .noConnection
        }
    }

    private mutating func remoteError() throws(AssociationEnd) -> RemoteError {
        RemoteError(typeName: try text(), text: try text())
    }
}
