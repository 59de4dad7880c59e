import Conclave
import ConclaveSystem

/// What this process has done in the last five minutes. The names of the properties are those of its JSON.
package struct HistoryReport: Codable, Equatable, Sendable {
    package struct Step: Codable, Equatable, Sendable {
        /// Its length. The last step is not over yet.
        package let seconds: Double
        /// The turns of durable actors.
        package let turns: Int
        /// The failures of actors, turns and attempts of jobs.
        package let failures: Int
        /// The time from the start of a turn until it is committed. Nil without turns.
        package let meanLatencySeconds: Double?
        package let longestLatencySeconds: Double?
        /// The process's resident memory. Only if the history was requested in this step, and only on Linux.
        package let memoryBytes: Int?
    }

    /// Oldest first.
    package let steps: [Step]

    /// Also adds a reading of the memory to the system's history.
    init(of system: ActorSystem) {
        var reading = ActivityHistory.Step()
        reading.memoryBytes = Self.residentBytes(in: FileSystem.text(of: "/proc/self/status"))
        system.recorder.add(reading)
        let history = system.recorder.history ?? ActivityHistory(at: 0)
        steps = history.steps.enumerated().map { index, step in
            let isLast = index == history.steps.count - 1
            let isTimed = step.timedTurns > 0
            return Step(
                seconds: Double(isLast ? history.lastStepNanoseconds : ActivityHistory.stepNanoseconds) / 1e9,
                turns: step.turns,
                failures: step.failures,
                meanLatencySeconds: isTimed ? Double(step.totalNanoseconds) / Double(step.timedTurns) / 1e9 : nil,
                longestLatencySeconds: isTimed ? Double(step.longestNanoseconds) / 1e9 : nil,
                memoryBytes: step.memoryBytes
            )
        }
    }

    private static func residentBytes(in status: String) -> Int? {
        let line = status.split(separator: "\n").first { $0.hasPrefix("VmRSS:") }
        return line.flatMap { Int($0.filter(\.isNumber)) }.map { $0 * 1024 }
    }
}
