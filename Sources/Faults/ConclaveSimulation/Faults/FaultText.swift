// Fault plans as text, with one fault in each line. People can read, change and replay them.

internal import Conclave

extension FaultPlan: CustomStringConvertible {
    /// Lines such as `1250 ms  power-cut 2`.
    package var description: String {
        steps.map { step in
            let time = "\(step.time.milliseconds)"
            return String(repeating: " ", count: max(0, 7 - time.count)) + "\(time) ms  \(step.fault)"
        }.joined(separator: "\n")
    }
}

extension Duration {
    var milliseconds: UInt64 { nanoseconds / 1_000_000 }

    var microseconds: UInt64 { nanoseconds / 1_000 }
}
