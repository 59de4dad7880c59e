import ConclaveClusterState

/// Counts the attempts of one kind of job on one server against its limit. A pure value.
struct JobSlots {
    private let limit: Int
    /// Includes the abandoned ones.
    private(set) var workers = 0
    /// How many abandoned workers each job has. Invariant: no count is 0.
    private(set) var abandoned: [ClusterName: Int] = [:]
    private var abandonedWorkers = 0

    init(_ options: JobOptions) { limit = options.limit }

    /// How many claims the table may grant.
    var offered: Int { limit - abandoned.count }

    var hasCapacity: Bool { workers - abandonedWorkers < offered }

    mutating func take() {
        precondition(hasCapacity, "an attempt needs a free slot")
        workers += 1
    }

    mutating func abandon(_ job: ClusterName) {
        abandoned[job, default: 0] += 1
        abandonedWorkers += 1
        precondition(abandonedWorkers <= workers, "a worker is abandoned once")
    }

    mutating func free(_ job: ClusterName, isAbandoned: Bool) {
        workers -= 1
        if isAbandoned {
            guard let count = abandoned[job] else { preconditionFailure("the job has no abandoned worker") }
            abandoned[job] = count > 1 ? count - 1 : nil
            abandonedWorkers -= 1
        }
        precondition(abandonedWorkers <= workers, "a worker frees its slot once")
    }
}
