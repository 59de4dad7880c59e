extension Error {
    /// Whether the request that failed with this error may have taken effect, or may still do so.
    ///
    /// It is false only if the error proves that the request was refused. So it is true for most timeouts, a
    /// cancellation, a lost answer and the program's own errors. If it is true, retry only a request that is safe to
    /// repeat, such as one with a request id.
    ///
    /// It describes the call that first threw the error. It says nothing about earlier attempts, or about the work of
    /// a handler that passes on the error of another call.
    public var mayHaveTakenEffect: Bool {
        let error: any Error = self
        guard let evidence = error as? any EffectEvidence else { return true }
        return !evidence.provesNoEffect
    }
}

/// An error that can prove that its request has had no effect, and never will.
package protocol EffectEvidence {
    var provesNoEffect: Bool { get }
}

extension AskError: EffectEvidence {
    package var provesNoEffect: Bool {
        switch self {
        case .selfCall: true
        // A handler may have changed its state before it forwarded the request.
        case .noProcess, .mailboxFull: false
        case .timeout(let ask): ask?.isRefused == true
        case .stopped, .restarted, .unanswered: false
        }
    }
}

extension SendError: EffectEvidence {
    package var provesNoEffect: Bool {
        switch self {
        case .ended: true
        }
    }
}
