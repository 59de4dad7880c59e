// An agent whose actions are entries of the Raft log. Nothing here depends on the library.
//
// Every node runs every action, so actions must be deterministic, and builds must agree on what each one does. A
// `DurableAgent` of ConclaveCluster needs neither, because it replicates the state.

import ConclaveRaft

/// A function over a state that can be encoded, sent to another node and run there.
///
/// A closure cannot be encoded, but a name and arguments can. Nodes replay old actions after a restart, so never remove
/// one or change what it does. Add another action, or an optional argument.
protocol Action<State>: Codable, Sendable {
    associatedtype State

    /// Identifies the action in all builds.
    static var name: String { get }

    /// The first `AgentState.version` that has this action, and each argument that is not nil.
    ///
    /// The leader refuses the action until all nodes run that version. So no node meets an action that it cannot run.
    var requiredVersion: Int { get }

    func callAsFunction(_ state: inout State) -> String
}

/// The state of which every node has a copy. Make a new property optional, and leave it nil until a new action sets it.
protocol AgentState: Codable, Sendable {
    /// Raise it when you add an action or an argument.
    static var version: Int { get }
    static var actions: [any Action<Self>.Type] { get }

    init()

    func answer(_ query: String) -> String
}

/// As a `CodableStateMachine`, it never applies an action, or restores a snapshot, that it reads only in part.
struct AgentMachine<State: AgentState>: CodableStateMachine {
    /// An action with its name.
    struct Command: Codable, Sendable {
        struct UnknownAction: Error { let name: String }
        private enum Field: CodingKey { case name, arguments }

        let action: any Action<State>

        init(_ action: some Action<State>) { self.action = action }

        init(from decoder: any Decoder) throws {
            let fields = try decoder.container(keyedBy: Field.self)
            let name = try fields.decode(String.self, forKey: .name)
            guard let type = State.actions.first(where: { $0.name == name }) else { throw UnknownAction(name: name) }
            action = try fields.decode(type, forKey: .arguments)
        }

        func encode(to encoder: any Encoder) throws {
            var fields = encoder.container(keyedBy: Field.self)
            try fields.encode(type(of: action).name, forKey: .name)
            try fields.encode(action, forKey: .arguments)
        }
    }

    static var machineVersion: Int { State.version }

    static func requiredVersion(of command: Command) -> Int { command.action.requiredVersion }

    var state = State()

    mutating func apply(_ command: Command) -> String { command.action(&state) }

    func answer(_ query: String) -> String { state.answer(query) }

    func prepareSnapshot() -> Self { self }
}

extension RaftClient {
    /// Runs an action exactly once on each node, and returns its result.
    ///
    /// - Throws: the errors of `submit`. `NotDone` has the reason `unreadable` while a node lacks the action's version.
    func call<State>(_ action: some Action<State>, timeout: Duration) async throws -> String
    where Machine == AgentMachine<State> {
        try await submit(AgentMachine<State>.Command(action), timeout: timeout)
    }
}
