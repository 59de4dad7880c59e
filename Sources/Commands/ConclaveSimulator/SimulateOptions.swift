package import ConclaveSimulation

package struct SimulateOptions: Equatable {
    package var firstSeed: UInt64 = 0
    /// The number of seeds. Nil: run until stopped.
    package var runs: Int? = 100
    /// The simulated time with faults in each run, in minutes.
    package var minutes = 1.0
    package var nodes = 3
    package var profile = FaultProfile.all
    package var workload = WorkloadKind.store
    package var isRepeated = false
    /// A file with the faults of the run, instead of those of the seed.
    package var plan: String?
    /// Print what happens in the first seed.
    package var tellsStory = false
    /// A file with a scenario to run. The other options are then ignored.
    package var scenario: String?
    /// Plant known bugs, to check that they are caught. The other options are then ignored.
    package var plantsBugs = false
    package var scenarioDirectory = "conclave-planted"

    package static var defaults: Self { Self() }

    /// The profile `all` gives every third seed to `operators`, and every fourth of those to `slow`. For durable
    /// actors, it gives another fourth to `deploy`. A written plan replaces their procedures.
    func profile(of seed: UInt64) -> FaultProfile {
        guard plan == nil else { return profile.isLife ? .all : profile }
        guard profile == .all, workload != .actors, seed % 3 == 2 else { return profile }
        if workload == .durable, seed % 12 == 5 { return .deploy }
        return seed % 12 == 11 ? .slow : .operators
    }

    func replay(_ seed: UInt64) -> String {
        let minutes = minutes == minutes.rounded() ? "\(Int(minutes))" : "\(minutes)"
        let name = workload == .store ? nil : workload.rawValue
        return
            "conclave sim --seed \(seed) --runs 1 --minutes \(minutes) --nodes \(nodes) --profile \(profile.rawValue)"
            + (name.map { " --workload \($0)" } ?? "") + (plan.map { " --plan \($0)" } ?? "")
    }
}

extension RaftRunOptions {
    mutating func use(_ kind: WorkloadKind) {
        workload = kind == .store ? StoreWorkload.self : kind.actorWorkload ?? RaftRunOptions().workload
    }
}
