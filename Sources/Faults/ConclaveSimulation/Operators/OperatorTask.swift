internal import Conclave
internal import RaftCore

struct OperatorTask: Sendable {
    enum Kind: Sendable {
        case transfer
        case join
        case remove
        case replace(isLost: Bool, newcomer: NodeID?, oldIsRemoved: Bool, newIsAdded: Bool)
        /// Replaces two servers. `areMembers`: the newcomers were added, without votes.
        case swap(newcomers: [NodeID], areMembers: Bool)
        case demote(Demotion)
        /// Adds a server with another cluster's data by mistake, and removes it again.
        case addStranger(NodeID?, removeAt: Duration?)
    }

    struct Demotion: Sendable {
        /// When to promote the server again; nil while it is a voter.
        var ends: Duration?
        /// An earlier demotion request may take effect until then, so promotion must wait.
        var isUnsureUntil = Duration.zero
    }

    var servers: [NodeID]
    var kind: Kind

    static func transfer(_ server: NodeID) -> OperatorTask { OperatorTask(servers: [server], kind: .transfer) }

    static func replace(_ server: NodeID, isLost: Bool) -> OperatorTask {
        OperatorTask(
            servers: [server],
            kind: .replace(isLost: isLost, newcomer: nil, oldIsRemoved: false, newIsAdded: false)
        )
    }

    static func swap(_ one: NodeID, _ other: NodeID) -> OperatorTask {
        OperatorTask(servers: [one, other], kind: .swap(newcomers: [], areMembers: false))
    }

    static func demote(_ server: NodeID) -> OperatorTask { OperatorTask(servers: [server], kind: .demote(Demotion())) }

    func replaces(_ server: NodeID) -> Bool {
        switch kind {
        case .replace, .swap: servers.contains(server)
        case .transfer, .join, .remove, .demote, .addStranger: false
        }
    }

    var changesMembers: Bool { if case .transfer = kind { false } else { true } }

    var isAboutLoss: Bool { if case .replace(isLost: true, _, _, _) = kind { true } else { false } }

    /// Whether the task is a demotion. The cluster may be one voter short until such a task ends.
    var isDemotion: Bool { if case .demote = kind { true } else { false } }
}
