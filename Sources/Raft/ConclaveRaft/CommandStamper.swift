/// A state machine whose commands carry facts that differ between servers, such as the time of day. The leader fills
/// them in, so all servers apply the command with the same facts (rule P40).
package protocol CommandStamper: Sendable {
    /// The leader calls this just before it appends a command. `self` is the initial state machine. Must return
    /// quickly. A command that is proposed again is stamped again.
    func stamp(_ command: UnsafeMutableRawBufferPointer, memoryLimit: MemoryLimit?)

    /// The clock from which `stamp` reads the time of day, if it does. The server compares it with the other voters'.
    var clock: AgreedClock? { get }
}

extension CommandStamper {
    package var clock: AgreedClock? { nil }
}

/// What a leader writes into a proposal: the session time in the header, and the machine's facts in the command.
struct LeaderStamp {
    var logTime: UInt64
    var stamper: (any CommandStamper)?
    var memoryLimit: MemoryLimit?

    func write(into payload: inout [UInt8]) {
        ProposalHeader.stamp(&payload, logTime)
        guard let stamper, let (header, start) = try? ProposalHeader.decode(payload), header.purpose.hasCommand else {
            return
        }
        payload.withUnsafeMutableBytes {
            stamper.stamp(UnsafeMutableRawBufferPointer(rebasing: $0[start...]), memoryLimit: memoryLimit)
        }
    }
}
