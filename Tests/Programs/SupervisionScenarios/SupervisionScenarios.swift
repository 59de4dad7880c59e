import Foundation

/// Runs scenarios of supervision in a simulation, for `Scripts/scenarios/otp`. It uses only the public API, so it also
/// compiles against releases. `Scripts/lib/otp_scenarios.py` describes the input and the output.
@main struct SupervisionScenarios {
    static func main() {
        var nodes: [Node] = []
        var events: [[String]] = []
        while let line = readLine() {
            let words = line.split(separator: " ").map(String.init)
            switch words.first {
            case nil: break
            case "supervisor", "dynamic", "worker": nodes.append(Node(words))
            case "run":
                let first = UInt64(words[1])!
                let logs = (first..<first + UInt64(words[2])!).map { simulate(nodes, events, seed: $0) + "\n" }
                FileHandle.standardOutput.write(Data(logs.joined().utf8))
                nodes = []
                events = []
            default: events.append(words)
            }
        }
    }
}
