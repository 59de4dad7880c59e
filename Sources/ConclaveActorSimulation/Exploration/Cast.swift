internal import Conclave
import ConclaveBytes

/// An actor or a task of an explored run.
struct Party: Sendable {
    enum Role {
        /// An actor with the user's behaviour, or a task of the test.
        case user
        /// An actor of a pattern, such as a pool, or a task on a machine.
        case library
        /// An actor that implements Raft or a cluster. It is never interrupted, and it handles its own failures.
        case cluster
    }

    /// The same in every run in which the party has the same path and the same number of predecessors there.
    let key: UInt64
    /// The path of an actor, or the name of a task. Actors without a name are numbered from the second one on.
    let name: String
    /// Empty for the tasks of the test.
    let machine: String
    let role: Party.Role
}

/// Numbers the actors and tasks of a run in the order in which they appear.
struct Cast {
    /// The test itself, outside of `Simulation.run`.
    static let test = 0

    private(set) var parties = [Party(key: 0, name: "test", machine: "", role: .user)]
    private(set) var hasCluster = false
    /// Retains the actors, so that a new one cannot be taken for an old one at the same address.
    private var actors: [ActorInfo: Int] = [:]
    private var tasks: [String: Int] = [:]
    private var places: [String: (count: Int, latest: Int)] = [:]
    private var roles: [ObjectIdentifier: Party.Role] = [:]

    private static let clusterModules: Set<Substring> = [
        "ConclaveNet", "ConclaveRaft", "ConclaveRemote", "ConclaveCluster", "ConclaveDistributed", "ConclaveSimulation",
    ]

    mutating func party(of actor: ActorInfo) -> Int {
        if let known = actors[actor] { return known }
        let (path, role) = (actor.path, role(of: actor.behaviorType))
        hasCluster = hasCluster || role == .cluster
        let isNumbered = role == .user && path.hasSuffix("/" + actor.behaviorName)
        actors[actor] = add(path, on: actor.systemName, role, isNumbered: isNumbered)
        return parties.count - 1
    }

    /// - Parameters:
    ///   - machine: nil for a task of the test.
    ///   - isBody: whether the task runs the body of `Simulation.run`.
    mutating func party(of job: RunnableJob, on machine: String?, isBody: Bool) -> Int {
        // The description of a job names its task.
        let task = job.job.description
        if let known = tasks[task] { return known }
        let party =
            isBody && machine == nil
            ? Self.test : add("task", on: machine ?? "", machine == nil ? .user : .library, isNumbered: true)
        tasks[task] = party
        return party
    }

    /// The latest actor with this path.
    func party(at path: String, on machine: String) -> Int? { places[machine + "\0" + path]?.latest }

    private mutating func add(_ path: String, on machine: String, _ role: Party.Role, isNumbered: Bool) -> Int {
        let place = machine + "\0" + path
        let count = (places[place]?.count ?? 0) + 1
        places[place] = (count, parties.count)
        var hash = FNV1a(salt: UInt64(count))
        hash.add(place.utf8)
        let name = isNumbered && count > 1 ? "\(path)#\(count)" : path
        parties.append(Party(key: hash.value, name: name, machine: machine, role: role))
        return parties.count - 1
    }

    private mutating func role(of behavior: Any.Type) -> Party.Role {
        if let known = roles[ObjectIdentifier(behavior)] { return known }
        let module = String(reflecting: behavior).prefix { $0 != "." }
        let role: Party.Role = module == "Conclave" ? .library : Self.clusterModules.contains(module) ? .cluster : .user
        roles[ObjectIdentifier(behavior)] = role
        return role
    }
}
