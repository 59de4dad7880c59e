import ConclavePlantedBugs
import ConclaveSimulation

enum FailureFiles {
    /// How many of a run's final events the trace keeps.
    static let traceCapacity = 2_000
}

extension RaftRunFailure {
    /// The files that help to find the cause: the end of the trace, and a timeline if there is one.
    func evidence(named name: String) -> [(file: String, text: String)] {
        [("\(name).trace", "\(violation)\n\n\(trace)")] + (timeline.map { [("\(name).html", $0)] } ?? [])
    }
}

extension ClusterScenario {
    /// The scenario file's contents, with comments on its origin and format.
    func fileText(foundBy command: String, file: String) -> String {
        var head = ["found by: \(command)", "to play it again: conclave sim --scenario \(file)"]
        if let bug, let rule = bug.rule { head.append("planted: \(bug.rawValue) (rule \(rule)). \(bug.summary)") }
        head.append(
            "cluster: number of servers, seed, how long clients work. at: milliseconds since the"
        )
        head.append(
            "start, a fault, the affected servers. The seed determines everything else."
        )
        return head.map { "# \($0)\n" }.joined() + description
    }
}
