// Errors and exit reasons on the wire.

import Conclave
import ConclaveCoding

/// An `AskError` keeps its case on another server. Every other error becomes a `RemoteError`.
enum TravelingError {
    case ask(AskError)
    case other(RemoteError)

    init(_ error: any Error, _ pack: (any Error) -> RemoteError) {
        self = (error as? AskError).map { .ask($0.mapError(pack)) } ?? .other(pack(error))
    }

    func unpacked(_ errors: DeclaredErrors) -> any Error {
        switch self {
        case .ask(let error): error.unpacked(errors)
        case .other(let error): errors.unpack(error)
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
    func mapError(_ change: (any Error) -> any Error) -> ExitReason {
        if case .failed(let error) = self { .failed(change(error)) } else { self }
    }

    func unpacked(_ errors: DeclaredErrors) -> ExitReason { mapError { errors.unpack(RemoteError($0)) } }
}

extension AskError {
    func unpacked(_ errors: DeclaredErrors) -> AskError { mapError { errors.unpack(RemoteError($0)) } }

    func mapError(_ change: (any Error) -> any Error) -> AskError {
        switch self {
        case .stopped(let reason): .stopped(reason.mapError(change))
        case .restarted(let reason): .restarted(after: reason.mapError(change))
        case .timeout, .noProcess, .unanswered, .selfCall, .mailboxFull: self
        }
    }
}

extension Session {
    /// The form in which an error travels to this peer. Runs the error's own code, so the caller must hold no lock.
    func pack(_ error: any Error) -> RemoteError { directory.options.errors.pack(error) }
}

private enum ReasonTag: UInt8 { case normal, shutdown, failed, killed, noProcess, noConnection, failedWithOriginal }
private enum AskErrorTag: UInt8 { case timeout, noProcess, stopped, restarted, unanswered, selfCall, mailboxFull }

extension [UInt8] {
    mutating func append(_ error: TravelingError) {
        switch error {
        case .ask(let error):
            append(0)
            append(error)
        case .other(let error):
            append(error.original == nil ? 1 : 2)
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
            case .failed(let error): RemoteError(error).original == nil ? .failed : .failedWithOriginal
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
        guard let original = error.original else { return }
        for field in [original.name, original.bytes] {
            append(varint: UInt64(field.count))
            append(contentsOf: field)
        }
    }
}

extension RecordReader {
    mutating func travelingError() throws(AssociationEnd) -> TravelingError {
        let tag = try size(atMost: 2)
        return try tag == 0 ? .ask(askError()) : .other(remoteError(hasOriginal: tag == 2))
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
        case .failed: .failed(try remoteError(hasOriginal: false))
        case .failedWithOriginal: .failed(try remoteError(hasOriginal: true))
        case .killed: .killed
        case .noProcess: .noProcess
        case .noConnection: .noConnection
        }
    }

    private mutating func remoteError(hasOriginal: Bool) throws(AssociationEnd) -> RemoteError {
        var error = RemoteError(typeName: try text(), text: try text())
        guard hasOriginal else { return error }
        let name = Array(try take(size(atMost: EncodedError.nameLimitBytes)))
        error.original = EncodedError(name: name, bytes: Array(try take(size(atMost: EncodedError.limitBytes))))
        return error
    }
}
