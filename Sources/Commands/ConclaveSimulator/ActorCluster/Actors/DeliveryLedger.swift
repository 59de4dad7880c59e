import Synchronization

/// Checks that messages arrive at most once and in order, and without a gap within one connection.
///
/// A stream is what one sender sends through one reference. Its messages are numbered from 0. A proxy lasts for one
/// connection, so what arrives must be a prefix of its stream. A router outlasts connections, and may leave gaps.
final class DeliveryLedger: Sendable {
    struct Stamp: Codable, Hashable, Sendable {
        let stream: Int
        let number: Int
    }

    private struct Stream {
        let sender: SimulatedProcess
        let allowsGaps: Bool
        var sent = 0
        /// The number after the last one that arrived.
        var arrived = 0
    }

    private let runState: RunState
    private let delivered = Mutex<Set<Stamp>>([])
    private let streams = Mutex<[Stream]>([])

    init(_ runState: RunState) { self.runState = runState }

    /// Later streams have higher numbers.
    func open(from sender: SimulatedProcess, allowsGaps: Bool = false) -> Int {
        streams.withLock { streams in
            streams.append(Stream(sender: sender, allowsGaps: allowsGaps))
            return streams.count - 1
        }
    }

    func stamp(_ stream: Int) -> Stamp {
        streams.withLock { streams in
            streams[stream].sent += 1
            return Stamp(stream: stream, number: streams[stream].sent - 1)
        }
    }

    func isComplete(_ stream: Int) -> Bool { streams.withLock { $0[stream].arrived == $0[stream].sent } }

    /// - Parameter latest: the receiver's last message from each sender.
    func arrived(_ stamp: Stamp, at receiver: SimulatedProcess, latest: inout [SimulatedProcess: Stamp]) {
        let stream = streams.withLock { streams in
            defer { streams[stamp.stream].arrived = stamp.number + 1 }
            return streams[stamp.stream]
        }
        var message: String { "\(receiver) got message \(stamp.number) of \(stream.sender)'s stream \(stamp.stream)" }
        if let last = latest.updateValue(stamp, forKey: stream.sender),
            (stamp.stream, stamp.number) <= (last.stream, last.number)
        {
            runState.fail("at most once, in order", "\(message) after message \(last.number) of stream \(last.stream)")
        } else if !delivered.withLock({ $0.insert(stamp).inserted }) {
            runState.fail("at most once, in order", "\(message), which has arrived before")
        } else if !stream.allowsGaps, stamp.number != stream.arrived {
            runState.fail("no gap", "\(message), but not message \(stream.arrived)")
        }
    }
}
