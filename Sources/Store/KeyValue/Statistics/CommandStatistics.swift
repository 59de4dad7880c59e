import Synchronization

/// Counts and times the commands of all clients of a server. A connection takes the lock once per group of commands.
package final class CommandStatistics: Sendable {
    package struct Totals: Sendable {
        package var connections = 0
        package var commands = 0
        /// Commands that the cluster refused or did not answer.
        package var failures = 0
        /// The latency of successful reads, from the start of execution until the reply is ready.
        package var reads = LatencyHistogram()
        /// The same for writes.
        package var writes = LatencyHistogram()
        private var byName = [Usage](repeating: Usage(), count: CommandName.allCases.count)
        private var bySubcommand: [Subcommand: Usage] = [:]

        package init() {}

        /// The commands that were called at least once.
        package var calls: [(name: String, count: Int)] {
            CommandID.all.filter { self[$0].calls > 0 }.map { ($0.word, self[$0].calls) }
        }

        fileprivate subscript(id: CommandID) -> Usage {
            get { id.subcommand.map { bySubcommand[$0] ?? Usage() } ?? byName[id.name.rawValue] }
            set {
                if let key = id.subcommand { bySubcommand[key] = newValue } else { byName[id.name.rawValue] = newValue }
            }
        }
    }

    fileprivate struct Usage {
        var calls = 0
        var microseconds = 0

        mutating func add(_ count: Int, microseconds each: Int) {
            calls += count
            microseconds &+= count &* each
        }
    }

    private let totals = Mutex((current: Totals(), atReset: Totals()))

    /// The totals since the server started. CONFIG RESETSTAT does not affect them.
    package var current: Totals { totals.withLock { $0.current } }

    func countConnection() { totals.withLock { $0.current.connections += 1 } }

    func record(_ group: CommandMeter, microseconds: Int) {
        totals.withLock { totals in
            totals.current.commands += group.count
            for (id, count) in group.runs { totals.current[id].add(count, microseconds: microseconds) }
            switch group.outcome {
            case .other: break
            case .read: totals.current.reads.add(microseconds: microseconds, count: group.count)
            case .write: totals.current.writes.add(microseconds: microseconds, count: group.count)
            case .failure: totals.current.failures += group.count
            }
        }
    }

    func reset() { totals.withLock { $0.atReset = $0.current } }

    /// The lines of INFO's sections Stats and Commandstats, counted since the last `reset`.
    var infoLines: (stats: [ServerInfo.Line], commands: [ServerInfo.Line]) {
        let (current, start) = totals.withLock { $0 }
        let stats: [ServerInfo.Line] = [
            ("total_connections_received", "\(current.connections - start.connections)"),
            ("total_commands_processed", "\(current.commands - start.commands)"),
        ]
        var commands: [ServerInfo.Line] = []
        for id in CommandID.all where current[id].calls > start[id].calls {
            let calls = current[id].calls - start[id].calls
            let time = current[id].microseconds &- start[id].microseconds
            commands.append(("cmdstat_\(id.word)", "calls=\(calls),usec=\(time),usec_per_call=\(time / calls).00"))
        }
        return (stats, commands)
    }
}
