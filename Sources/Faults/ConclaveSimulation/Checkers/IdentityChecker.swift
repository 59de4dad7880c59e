package import RaftCore

/// Servers that still count a wiped server as a member refuse it, because they rely on its promises (rule P28).
package struct IdentityChecker: Sendable {
    private struct Wiped {
        let server: NodeID
        /// Servers whose configuration no longer contains `server`.
        var freedBy: [NodeID] = []
    }

    /// Must stay short, because every step searches this list.
    private var wiped: [Wiped] = []

    package init() {}

    /// Records that a server lost its data. Its replacement must have a different id.
    package mutating func wiped(_ server: NodeID) {
        wiped.removeAll { $0.server == server }
        wiped.append(Wiped(server: server))
    }

    /// A server whose configuration no longer contains the wiped one may accept its messages.
    package mutating func look(at core: some ObservedCore) {
        for place in wiped.indices where !wiped[place].freedBy.contains(core.id) {
            let server = wiped[place].server
            let configuration = core.configuration
            if !configuration.isVoter(server), !configuration.learners.contains(server) {
                wiped[place].freedBy.append(core.id)
            }
        }
    }

    /// `receiver` accepted a message that `sender` sent after it lost its data.
    package func heard(_ sender: NodeID, by receiver: NodeID) -> String? {
        guard wiped.contains(where: { $0.server == sender && !$0.freedBy.contains(receiver) }) else { return nil }
        return
            "wiped identity: server \(receiver) accepts messages of server \(sender), which lost its data"
    }
}
