import ConclaveCluster
import ConclaveSimulation
import Synchronization

/// Watches each customer from each process. The readers of the first customer are slow.
final class Watchers: Sendable {
    private struct Place: Hashable {
        let key: String
        let process: SimulatedProcess
    }

    private struct State {
        var latest: [Place: Customer] = [:]
        /// For each key, the highest count of turns that a caller or a watcher has seen.
        var known: [String: Int] = [:]
    }

    let keys: [String]
    private let runState: RunState
    private let state = Mutex(State())

    init(_ runState: RunState, keys: [String]) {
        self.runState = runState
        self.keys = keys
    }

    /// The tasks end with their server.
    func start(on program: DurableProgram) {
        state.withLock { $0.latest = $0.latest.filter { runState.isRunning($0.key.process) } }
        for key in keys {
            let cluster = program.cluster
            let place = Place(key: key, process: program.process)
            Task(executorPreference: cluster.system.taskExecutor) { [self] in
                while runState.isRunning(place.process) {
                    do { try await watch(place, cluster) } catch let error as ClusterError
                        where error.reason == .noMajority || error.reason == .timeout
                    {
                        continue
                    } catch {
                        return
                    }
                }
            }
        }
    }

    func recordAnswer(turnCount: Int, of key: String) {
        state.withLock { $0.known[key] = max($0.known[key] ?? 0, turnCount) }
    }

    private func watch(_ place: Place, _ cluster: ActorCluster) async throws {
        var least = state.withLock { $0.known[place.key] ?? 0 }
        for try await customer in cluster.states(of: Customer.self, key: place.key) {
            guard runState.isRunning(place.process) else { return }
            if customer.turnCount < least {
                let text = "a watcher of \(place.key) on \(place.process) went back"
                runState.fail("watchers", text + " to turn \(customer.turnCount), although turn \(least) was committed")
            }
            least = customer.turnCount + 1
            recordAnswer(turnCount: customer.turnCount, of: place.key)
            state.withLock { $0.latest[place] = customer }
            if place.key == keys[0] { try await cluster.system.clock.sleep(for: .milliseconds(1_500)) }
        }
    }

    /// - Parameter customers: the committed states, in the order of `keys`.
    func requireLatest(_ customers: [Customer], on programs: [DurableProgram]) throws(Unsettled) {
        for (key, customer) in zip(keys, customers) {
            for process in programs.map(\.process) {
                let seen = state.withLock { $0.latest[Place(key: key, process: process)] }
                try Unsettled.unless(
                    seen == customer,
                    "a watcher of \(key) on \(process) lacks the last state: it has turn \(seen?.turnCount ?? 0) "
                        + "of \(customer.turnCount)"
                )
            }
        }
    }
}
