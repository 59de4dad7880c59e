package import Conclave
import ConclaveClusterState
import ConclaveSystem
import Synchronization

/// Shows stored values to people.
///
/// The stored form has no types: a `Date` is a number. So a value is decoded as the type that this server uses for its
/// kind: see `ShownValue`.
///
/// That runs the program's code, which may trap. So each value gets an actor in a system with trap isolation, one value
/// at a time. That system is not the program's own, whose traps must remain for its actors.
package struct ReadableJSON: Behavior {
    package struct Value: Hashable, Sendable {
        let kind: ClusterName
        /// Nil for a message or a job.
        let stateVersion: UInt64?
        let bytes: [UInt8]
    }

    package enum Message: RoutineMessage, Sendable {
        /// The reply is nil if the stored form must be shown.
        case show(Value, Reply<ShownValue?>)
        case ended(ActorRef<Begin>, isNormal: Bool)
        case overdue(ActorRef<Begin>)
    }

    private final class Output: Sendable { let json = Mutex<ShownValue?>(nil) }

    private struct Worker: Behavior {
        let read: @Sendable () -> ShownValue?
        let output: Output

        func receive(_ message: consuming Begin, _ context: borrowing Context<Begin>) {
            let json = read()
            output.json.withLock { $0 = json }
            context.stop()
        }
    }

    /// Each failure may cost a thread. This is well below the number of traps that the guarded system survives.
    static let failureLimit = Isolation.Use.inspection.budget / 4
    private static let waitingLimit = 64
    private static let timeout = Duration.seconds(10)

    private let cluster: ActorCluster
    private var isolation = Isolation(for: .inspection)
    /// Made for the first value.
    private var guardedSystem: ActorSystem?
    private var waiting: [(value: Value, reply: Reply<ShownValue?>)] = []
    /// Works on the first of `waiting`.
    private var current: (worker: ActorRef<Begin>, output: Output, timer: ActorTimer)?
    /// The values whose code has trapped or has not returned.
    private var failed: Set<Value> = []

    /// - Parameter isSimulated: A simulation has no second system, so the values are decoded without isolation.
    package init(_ cluster: ActorCluster, isSimulated: Bool) {
        self.cluster = cluster
        guardedSystem = isSimulated ? cluster.system : nil
    }

    package mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .show(let value, let reply):
            guard waiting.count < Self.waitingLimit else { return reply(nil) }
            waiting.append((value, reply))
        case .ended(let worker, let isNormal): finish(worker, hasFailed: !isNormal, context)
        case .overdue(let worker):
            worker.kill()
            finish(worker, hasFailed: true, context)
        }
        while current == nil, let next = waiting.first {
            if !begin(next.value, context) { waiting.removeFirst().reply(nil) }
        }
    }

    private mutating func begin(_ value: Value, _ context: borrowing Context<Message>) -> Bool {
        guard failed.count < Self.failureLimit, !failed.contains(value), let read = reader(of: value) else {
            return false
        }
        if guardedSystem == nil, Platform.hasTrapIsolation {
            guardedSystem = try? isolation.system(cluster.local, context)
        }
        let output = Output()
        let behavior = Worker(read: read, output: output)
        guard let worker = try? guardedSystem?.spawn(options: .cancelling, { behavior }) else {
            return false
        }
        context.monitor(worker) { .ended(worker, isNormal: $0.isNormal) }
        current = (worker, output, context.after(Self.timeout, send: .overdue(worker)))
        worker.send(Begin())
        return true
    }

    /// Nil if this server has no type for the value.
    private func reader(of value: Value) -> (@Sendable () -> ShownValue?)? {
        if let type = cluster.jobs.kinds.withLock({ $0.first { $0.name == value.kind }?.input }) {
            return { ShownValue(value.bytes, as: type) }
        }
        guard let type = cluster.kinds.withLock({ $0[value.kind]?.type as? any DurableBehavior.Type }) else {
            return nil
        }
        guard let version = value.stateVersion else { return { type.shownMessage(value.bytes) } }
        return { type.shownState(StoredState(version: version, bytes: value.bytes)) }
    }

    private mutating func finish(_ worker: ActorRef<Begin>, hasFailed: Bool, _ context: borrowing Context<Message>) {
        guard let current, current.worker == worker else { return }
        context.cancel(current.timer)
        self.current = nil
        let (value, reply) = waiting.removeFirst()
        if hasFailed { failed.insert(value) }
        reply(current.output.json.withLock { $0 })
    }
}

/// Asks `ReadableJSON` for the values of one response.
struct ValueReader {
    /// Nil after a timeout, so that a response waits only once.
    private var readable: ActorRef<ReadableJSON.Message>?

    init(_ readable: ActorRef<ReadableJSON.Message>) { self.readable = readable }

    mutating func state(_ stored: StoredState, of kind: ClusterName) async -> (json: String, isTyped: Bool) {
        let shown = await typed(.init(kind: kind, stateVersion: stored.version, bytes: stored.bytes))
        return (shown?.json ?? untypedJSON(stored.bytes), shown?.isTyped == true)
    }

    mutating func job(_ record: JobRecord, among runners: [ServerProcess], time: LogTime) async -> (
        json: String, isTyped: Bool
    ) {
        let job = record.job.stored
        let shown = await typed(.init(kind: job.id.kind, stateVersion: nil, bytes: job.bytes))
        return (record.json(job: shown?.json, among: runners, time: time), shown?.isTyped == true)
    }

    mutating func message(_ item: InboxItem, to kind: ClusterName) async -> String {
        let shown = item.mayTrap ? nil : await typed(.init(kind: kind, stateVersion: nil, bytes: item.message))
        return shown?.json ?? untypedJSON(item.message)
    }

    private mutating func typed(_ value: ReadableJSON.Value) async -> ShownValue? {
        guard let actor = readable else { return nil }
        do { return try await actor.ask(timeout: .seconds(3)) { .show(value, $0) } } catch {
            readable = nil
            return nil
        }
    }
}
