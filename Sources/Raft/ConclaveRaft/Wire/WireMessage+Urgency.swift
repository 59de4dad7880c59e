import RaftCore

extension WireMessage {
    /// Whether this message may overtake others on a thin link. It must be small then. See `Transport.sendUrgent`.
    var isUrgent: Bool {
        switch self {
        case .raft(let message): message.mayOvertake
        // These can be large, and a client's requests keep their order.
        case .proposal, .request, .answer, .adminRequest: false
        // These follow the entries that they are about.
        case .adminReply, .notMember: false
        default: true
        }
    }
}
