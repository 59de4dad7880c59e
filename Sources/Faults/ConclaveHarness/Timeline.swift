import ConclaveText
import RaftCore
import Synchronization

/// The faults and the servers' output, in the order in which the harness has seen them.
final class Timeline: Sendable {
    /// How many of the latest lines are kept: of the faults, and of each server.
    static let lineLimit = 1000

    private struct Line {
        let number: Int
        let time: Duration
        let text: String
    }

    private struct State {
        var count = 0
        /// The key is nil for the harness's own lines. Invariant: each has less than twice `lineLimit`.
        var lines: [NodeID?: [Line]] = [:]
    }

    private let start = ContinuousClock.now
    private let state = Mutex(State())

    var now: Duration { ContinuousClock.now - start }

    func add(_ text: String, of server: NodeID? = nil) {
        let source = server.map { "server \($0.rawValue)" } ?? "-->"
        let text = "\(padded(source, to: 10))\(text.printable(limitBytes: 2000))"
        state.withLock { state in
            state.count += 1
            let line = Line(number: state.count, time: now, text: text)
            state.lines[server, default: []].append(line)
            if state.lines[server]?.count == 2 * Self.lineLimit { state.lines[server]?.removeFirst(Self.lineLimit) }
        }
    }

    var text: String {
        let (count, lines) = state.withLock { ($0.count, $0.lines.values.flatMap { $0.suffix(Self.lineLimit) }) }
        var text = count > lines.count ? "\(count - lines.count) earlier lines are left out\n" : ""
        for line in lines.sorted(by: { $0.number < $1.number }) {
            let time = "\(Int(line.time / .microseconds(1))) µs"
            text += "\(String(repeating: " ", count: max(0, 12 - time.count)))\(time)  \(line.text)\n"
        }
        return text
    }
}
