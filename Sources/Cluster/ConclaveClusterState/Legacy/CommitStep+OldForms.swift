extension StoredVersion {
    /// Rewrites the steps of a commit so that all members can read them.
    package func makeReadable(_ steps: inout [CommitStep], of actor: ActorKey) {
        if !storesJobsAsRecords { steps = steps.compactMap { $0.withOldJobs(of: actor) } }
        if self == .v0 { steps = steps.compactMap(\.beforeUpgrade) }
    }
}

extension CommitStep {
    /// The step for a cluster that has servers of release 0.3.0.
    func withOldJobs(of actor: ActorKey) -> CommitStep? {
        switch self {
        case .startJob(let job): .send(job.id, OldJob.startMessage(of: job, by: actor))
        case .cancelJob(let id): .send(id, OldJob.cancelMessage)
        case .cancelOwnJobs, .trace, .recordError: nil
        default: self
        }
    }

    /// The step without what release 0.2.0 cannot read.
    var beforeUpgrade: CommitStep? {
        switch self {
        case .remember(let id, let answer, _, _): .remember(id, answer: answer)
        case .mayWait, .moveTimer: nil
        default: self
        }
    }
}
