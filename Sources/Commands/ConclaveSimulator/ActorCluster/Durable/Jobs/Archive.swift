import ConclaveCluster
import ConclaveSimulation

/// A job whose input and value may be large.
struct Summary: DurableJob {
    static let kind = "summary"

    let text: String
    let valueBytes: Int
    /// This many attempts fail, each after a new checkpoint.
    let failureCount: Int

    init(textBytes: Int = 0, valueBytes: Int = 0, failureCount: Int = 0) {
        text = String(repeating: "t", count: textBytes)
        self.valueBytes = valueBytes
        self.failureCount = failureCount
    }

    func message(for outcome: JobOutcome<String>) -> Archive.Message { .ended(outcome) }
}

/// Starts summaries, and only counts their values. So the end of a job frees all its memory.
struct Archive: DurableBehavior, Sendable {
    static let kind = "archive"

    enum Message: Codable, Sendable {
        case add(Summary, Reply<Done>)
        case ended(JobOutcome<String>)
        case leave(Reply<Done>)
    }

    var doneCount = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch consume message {
        case .add(let job, let reply):
            try turn.start(job)
            reply()
        case .ended(let outcome): if case .done = outcome { doneCount += 1 }
        case .leave(let reply):
            turn.delete()
            reply()
        }
    }
}

extension CalmCluster {
    private static let archive = "archive"

    /// During an outage, a backlog fills the memory. Afterwards it drains.
    func probeFullMemory() async throws {
        let cluster = try await openOffice()
        // Values that free memory commit even beyond the reserve. Larger ones use the reserve.
        try await drainBacklog(of: Summary(textBytes: 24_000, valueBytes: 8_000), excessBytes: 4 << 20, on: cluster)
        try await drainBacklog(of: Summary(textBytes: 8_000, valueBytes: 20_000), excessBytes: 0, on: cluster)
    }

    /// Seven delays take 0.7 s. If they doubled, they would take more than 10 s.
    func probeBackoffAfterProgress() async throws {
        let cluster = try await openOffice()
        let isAdded = try await add(Summary(failureCount: 7), on: cluster)
        try Unsettled.unless(isAdded, "the cluster refuses a job")
        try await awaitSummaries(1, within: .seconds(6))
        try await deleteArchive(on: cluster)
    }

    /// - Parameter excessBytes: by how much the data exceeds the limit when the outage ends.
    private func drainBacklog(of job: Summary, excessBytes: Int, on cluster: ActorCluster) async throws {
        let office = jobWork.office
        office.setService(isDown: true)
        office.setFreeMemory(bytes: 128 << 10)
        var count = 0
        while try await add(job, on: cluster) {
            count += 1
            try Unsettled.unless(count < 100, "\(count) jobs do not fill the memory")
        }
        try Unsettled.unless(count > 0, "the cluster refuses a job that fits")
        office.setFreeMemory(bytes: -excessBytes)
        // This call is the command that makes the new ballast count.
        if try await add(job, on: cluster) { count += 1 }
        office.setService(isDown: false)
        try await awaitSummaries(count, within: Self.timeout)
        office.setFreeMemory(bytes: nil)
        try await deleteArchive(on: cluster)
    }

    /// Returns false if the memory is full.
    private func add(_ job: Summary, on cluster: ActorCluster) async throws -> Bool {
        do {
            _ = try await cluster.host(Archive.self).ask(Self.archive, timeout: Self.timeout) { .add(job, $0) }
            return true
        } catch let error as ClusterError where error.reason == .limit { return false }
    }

    private func awaitSummaries(_ count: Int, within time: Duration) async throws {
        try await wait("not all of \(count) jobs are done after \(time)", for: time) {
            try deployment.servers.state(of: Archive.self, key: Self.archive)?.doneCount == count
        }
    }

    private func deleteArchive(on cluster: ActorCluster) async throws {
        _ = try await cluster.host(Archive.self).ask(Self.archive, timeout: Self.timeout) { .leave($0) }
    }
}
