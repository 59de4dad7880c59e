/// Why a link ended, or could not be made.
package enum LinkFailure: Error, Sendable {
    case closed
    case socket(SocketError)
    /// The peer's name has never resolved.
    case unresolved(UnresolvedName)
    /// This side refused the other one.
    case refused(LinkRefusal)
    /// The other side refused this one.
    case refusedByPeer(LinkRefusal)
    case encryption(TLSError)
    case badFrame(FrameError)
    /// The owner of the link could not decode a complete frame.
    case badPayload(any Error)
    /// Connecting or the handshake took too long.
    case timeout
    /// The connection is open, but the other side was silent for too long.
    case silent
    /// The other side sent something where the protocol expects nothing.
    case unexpectedBytes
    /// The unfinished frames of other connections have used up their memory.
    case tooManyUnfinishedFrames
    case moved
    case stopped

    /// Whether one side refused the other because of its secret or its encryption.
    package var concernsSecret: Bool {
        switch self {
        case .refused(let refusal), .refusedByPeer(let refusal): LinkRefusal.ofSecrets.contains(refusal)
        default: false
        }
    }
}

extension LinkFailure: CustomStringConvertible {
    package var description: String {
        switch self {
        case .closed: "the other side closed the connection"
        case .socket(let error): "\(error)"
        case .unresolved(let name): "\(name)"
        case .refused(let refusal): "refused: \(refusal)"
        case .refusedByPeer(let refusal): "the other side refuses us: \(refusal)"
        case .encryption(let error): "\(error)"
        case .badFrame(let error): "\(error)"
        case .badPayload(let error): "a frame that cannot be understood: \(error)"
        case .timeout: "no answer: the server or the network is down, or slower than an election"
        case .silent: "no answer on an open connection"
        case .unexpectedBytes: "bytes where none are expected"
        case .tooManyUnfinishedFrames: "a long frame, while those of other connections are unfinished"
        case .moved: "the peer has moved"
        case .stopped: "this side stopped"
        }
    }
}
