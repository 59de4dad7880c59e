internal import Conclave
internal import RaftCore

struct OperatorTask: Sendable {
    enum Kind: Sendable {
        case transfer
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

    var places: [Int]
    var kind: Kind

    static func transfer(_ place: Int) -> OperatorTask { OperatorTask(places: [place], kind: .transfer) }

    static func replace(_ place: Int, isLost: Bool) -> OperatorTask {
        OperatorTask(
            places: [place],
            kind: .replace(isLost: isLost, newcomer: nil, oldIsRemoved: false, newIsAdded: false)
        )
    }

    static func swap(_ one: Int, _ other: Int) -> OperatorTask {
        OperatorTask(places: [one, other], kind: .swap(newcomers: [], areMembers: false))
    }

    static func demote(_ place: Int) -> OperatorTask { OperatorTask(places: [place], kind: .demote(Demotion())) }

    func replaces(_ place: Int) -> Bool {
        switch kind {
        case .replace, .swap: places.contains(place)
        case .transfer, .demote, .addStranger: false
        }
    }

    var isAboutLoss: Bool { if case .replace(isLost: true, _, _, _) = kind { true } else { false } }

    /// Whether the task is a demotion. The cluster may be one voter short until such a task ends.
    var isDemotion: Bool { if case .demote = kind { true } else { false } }
}
