import ConclaveKeyValue
import ConclaveNet

struct ClientProblem {
    enum Kind: Hashable {
        case tooMany
        case notAccepted
        case browser
        case paused
        case evicted
    }

    let kind: Kind
    /// Follows the server's name in the log.
    let text: String

    /// Nil if the event is not a problem.
    init?(_ event: ClientEvent) {
        switch event {
        case .listener(.connectionRefused(let limit)):
            kind = .tooMany
            text = "refuses further clients: \(limit) are connected, which is the maximum"
        case .listener(.acceptFailed(let error)):
            kind = .notAccepted
            text = "cannot accept a client: \(error)"
        case .browserRefused(let address):
            kind = .browser
            text =
                "closed the connection of \(address), which sent HTTP: a web page in a browser of this machine may be "
                + "trying to run commands"
        case .paused(let address):
            kind = .paused
            text =
                "lets the client \(address) wait, because pipelines fill 1/8 of --memory. If that lasts, let clients "
                + "read their replies while they write, or raise --memory"
        case .evicted(let address, let reason):
            kind = .evicted
            text = "disconnected the client \(address) to save memory: \(Self.explain(reason))"
        }
    }

    private static func explain(_ reason: EvictionReason) -> String {
        switch reason {
        case .unfinishedInput:
            "too many long commands or transactions are unfinished. Send fewer at a time, or raise --memory"
        case .ownMessages:
            "too many messages wait for this subscriber. Read them faster, or raise client-output-buffer-limit"
        case .allMessages:
            "too many messages wait for subscribers, and this one is the slowest. Read them faster, or raise --memory"
        }
    }
}
