import ConclaveKeyValue
import ConclaveNet

struct ClientProblem {
    enum Kind: Hashable {
        case tooMany
        case notAccepted
        case browser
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
        }
    }
}
