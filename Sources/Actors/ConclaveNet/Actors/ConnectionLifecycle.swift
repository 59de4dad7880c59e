/// The states of a `Connection`, and all transitions between them. A pure value.
///
/// The two directions end independently. A loss ends the output at once, and the input after its last bytes.
struct ConnectionLifecycle: Sendable {
    enum Input {
        case connecting
        /// The actor does not know yet that the connection is open.
        case connected
        case open
        /// The socket has no more input. Earlier bytes may still wait for the actor.
        case ended
        /// `inputEnded` was called.
        case reported
    }

    enum Output: Equatable {
        case open
        /// The end of the stream follows the unsent bytes.
        case closing
        case closed
        /// The actor does not know yet.
        case failed(SocketError)
        /// A hook has received the error.
        case reported(SocketError)
        /// Only a default hook has received the error, so the actor ends.
        case unhandled(SocketError)
    }

    enum Owner {
        case running
        /// The actor ends once it has received the results that it waits for, and its output is written.
        case answering
        /// The actor ends once its output is written. It gets no more input.
        case finishing
        case ended
    }

    enum Event {
        case connected
        case openingReported
        case inputEnded
        case inputEndReported
        case closeRequested
        case outputClosed
        case failed(SocketError)
        case failureReported
        case failureUnhandled
        case lastAnswersRequested
        case finishRequested
        case ownerEnded
    }

    private(set) var input = Input.connecting
    private(set) var output = Output.open
    private(set) var owner = Owner.running

    /// The first error of the connection.
    var failure: SocketError? {
        switch output {
        case .open, .closing, .closed: nil
        case .failed(let error), .reported(let error), .unhandled(let error): error
        }
    }

    var unreportedFailure: SocketError? { if case .failed(let error) = output { error } else { nil } }

    /// Whether the actor or the other side has begun an orderly end.
    var isClosing: Bool { owner == .answering || owner == .finishing || output == .closing || input == .ended }

    /// Whether the actor has said that no more output follows.
    var isOutputComplete: Bool { owner == .finishing || output == .closing || output == .closed }

    mutating func handle(_ event: Event) {
        switch (event, input, output, owner) {
        case (_, _, _, .ended): break
        case (.connected, .connecting, _, _): input = .connected
        case (.openingReported, .connected, _, _): input = .open
        case (.inputEnded, .reported, _, _): break
        case (.inputEnded, _, _, _): input = .ended
        case (.inputEndReported, .ended, _, _): input = .reported
        case (.closeRequested, _, .open, _): output = .closing
        case (.outputClosed, _, .closing, _): output = .closed
        case (.failed, _, .failed, _), (.failed, _, .reported, _), (.failed, _, .unhandled, _): break
        case (.failed(let error), _, _, _): output = .failed(error)
        case (.failureReported, _, .failed(let error), _): output = .reported(error)
        case (.failureUnhandled, _, .reported(let error), _): output = .unhandled(error)
        case (.lastAnswersRequested, _, _, .running): owner = .answering
        case (.finishRequested, _, _, _): owner = .finishing
        case (.ownerEnded, _, _, _): owner = .ended
        case (.closeRequested, _, _, _), (.lastAnswersRequested, _, _, _), (.failureUnhandled, _, _, _): break
        default: preconditionFailure("\(event) is impossible in \(self)")
        }
    }
}
