internal import Conclave
import ConclaveBytes
internal import ConclaveNet

/// An actor or a task of an explored run.
struct Participant: Sendable {
    enum Role {
        /// An actor with the user's behaviour, or a task of such an actor or of the test.
        case user
        /// An actor of a pattern, such as a pool, or a task of the library.
        case library
        /// An actor that implements Raft or a cluster. It is never interrupted, and it handles its own failures.
        case cluster
    }

    /// Identifies the participant across runs: a hash of its path, and of how many others had that path before.
    let key: UInt64
    /// The path of an actor, or the name of a task. Actors without a name are numbered from the second one on.
    let name: String
    /// Empty for the tasks of the test.
    let machine: String
    let role: Role
    /// For a task on a machine: the participant that has created it, directly or through other tasks.
    var owner: Int?
    /// The behaviour and the messages of a cluster's actor.
    var types: (behavior: Any.Type, message: Any.Type)?

    /// The name in a story, without the path. Nil for a cluster's actor for which the story names the server.
    var title: String? {
        let last = String(name.split(separator: "/").last ?? "/")
        guard let types else { return last }
        // An actor such as `DurableFront<Purchase>` stands for the user's type, unless that is only its message.
        let behavior = "\(types.behavior)"
        let argument = String(behavior.drop { $0 != "<" }.dropFirst().dropLast())
        guard String(reflecting: types.behavior).hasPrefix("ConclaveCluster."), !argument.isEmpty,
            argument != "\(types.message)"
        else { return nil }
        return last == behavior ? argument : last
    }

    /// Whether a cluster has chosen the path, as for a singleton. It then means nothing to the user.
    var hasClusterPath: Bool { name.hasPrefix("/cluster/steward/") }
}

/// The one actor of `ConclaveNet` that a program without a cluster starts.
private protocol AnyListener {}

extension Listener: AnyListener {}

/// Numbers the actors and tasks of a run in the order in which they appear.
struct Participants {
    /// The test itself, outside of `Simulation.run`.
    static let test = 0

    private(set) var all = [Participant(key: 0, name: "test", machine: "", role: .user)]
    private(set) var hasCluster = false
    /// Retains the actors, so that a new one cannot be taken for an old one at the same address.
    private var actors: [ActorInfo: Int] = [:]
    private var tasks: [String: Int] = [:]
    private var places: [String: (count: Int, latest: Int)] = [:]
    private var roles: [ObjectIdentifier: Participant.Role] = [:]

    private static let clusterModules: Set<Substring> = [
        "ConclaveNet", "ConclaveRaft", "ConclaveRemote", "ConclaveCluster", "ConclaveDistributed", "ConclaveSimulation",
    ]

    /// Whether a message of this type is one of a cluster's own. A generic one may carry a message of the user.
    static func isOfCluster(_ message: Any.Type) -> Bool {
        let name = String(reflecting: message)
        return clusterModules.contains(name.prefix { $0 != "." }) && !name.contains("<")
    }

    static func role(of behavior: Any.Type) -> Participant.Role {
        if behavior is any AnyListener.Type { return .library }
        let module = String(reflecting: behavior).prefix { $0 != "." }
        return module == "Conclave" ? .library : clusterModules.contains(module) ? .cluster : .user
    }

    mutating func number(of actor: ActorInfo) -> Int {
        if let known = actors[actor] { return known }
        let path = actor.path
        let role = cachedRole(of: actor.behaviorType)
        hasCluster = hasCluster || role == .cluster
        let isNumbered = role == .user && path.hasSuffix("/" + actor.behaviorName)
        actors[actor] = add(path, on: actor.systemName, role, isNumbered: isNumbered)
        if role == .cluster { all[all.count - 1].types = (actor.behaviorType, actor.messageType) }
        return all.count - 1
    }

    /// - Parameters:
    ///   - machine: nil for a task of the test.
    ///   - creator: the participant whose code runs. A task is first scheduled by the code that creates it.
    ///   - isBody: whether the task runs the body of `Simulation.run`.
    mutating func number(of job: RunnableJob, on machine: String?, creator: Int?, isBody: Bool) -> Int {
        // The description of a job names its task.
        let task = job.job.description
        if let known = tasks[task] { return known }
        let number: Int
        if machine == nil {
            number = isBody ? Self.test : add("task", on: "", .user, isNumbered: true)
        } else if let creator, all[creator].role == .user {
            // A task of a task has the name of the first owner, so that names do not grow.
            number = add(all[creator].name.prefix { $0 != "'" } + "'s task", on: machine ?? "", .user, isNumbered: true)
        } else {
            number = add("task", on: machine ?? "", .library, isNumbered: true)
        }
        if machine != nil, let creator { all[number].owner = all[creator].owner ?? creator }
        tasks[task] = number
        return number
    }

    /// The participant itself, unless it is another one's task.
    func owner(of participant: Int) -> Int { all[participant].owner ?? participant }

    /// The latest actor with this path.
    func number(at path: String, on machine: String) -> Int? { places[machine + "\0" + path]?.latest }

    private mutating func add(_ path: String, on machine: String, _ role: Participant.Role, isNumbered: Bool) -> Int {
        let place = machine + "\0" + path
        let count = (places[place]?.count ?? 0) + 1
        places[place] = (count, all.count)
        var hash = FNV1a(salt: UInt64(count))
        hash.add(place.utf8)
        let name = isNumbered && count > 1 ? "\(path)#\(count)" : path
        all.append(Participant(key: hash.value, name: name, machine: machine, role: role))
        return all.count - 1
    }

    private mutating func cachedRole(of behavior: Any.Type) -> Participant.Role {
        if let known = roles[ObjectIdentifier(behavior)] { return known }
        let role = Self.role(of: behavior)
        roles[ObjectIdentifier(behavior)] = role
        return role
    }
}
