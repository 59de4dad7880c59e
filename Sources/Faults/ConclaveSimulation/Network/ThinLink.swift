internal import Conclave
internal import ConclaveNet

/// The frames that wait for a simulated link with limited bandwidth. As over TCP, urgent frames overtake the others.
struct ThinLink {
    /// The link carries its bytes in steps of this length.
    static let step = Duration.milliseconds(10)

    private struct Lane {
        var frames: ArraySlice<[UInt8]> = []
        /// The bytes of the first frame that were carried.
        var offset = 0

        mutating func carry(_ budget: inout Int, into complete: inout [[UInt8]]) {
            while let frame = frames.first, frame.count - offset <= budget {
                budget -= frame.count - offset
                offset = 0
                complete.append(frames.removeFirst())
            }
            if !frames.isEmpty { offset += exchange(&budget, with: 0) }
        }
    }

    /// The connection that the frames belong to.
    let connection: Int
    var progress: ProgressNotice
    private var urgent = Lane()
    private var ordinary = Lane()
    private var waitingBytes = 0

    init(connection: Int, peerTimeout: Duration) {
        self.connection = connection
        progress = ProgressNotice(peerTimeout: peerTimeout)
    }

    var isEmpty: Bool { waitingBytes == 0 }

    /// Drops the frame if a real link would have no space for it.
    mutating func add(_ frame: [UInt8], isUrgent: Bool) {
        guard waitingBytes + frame.count <= ConnectionLimits().sendBytes else { return }
        waitingBytes += frame.count
        if isUrgent { urgent.frames.append(frame) } else { ordinary.frames.append(frame) }
    }

    /// Carries the bytes of one step, and returns the frames that are complete. Nil means no limit.
    mutating func advance(bitsPerSecond: Int?) -> [[UInt8]] {
        var budget = bitsPerSecond.map { max(1, $0 / 8 / Int(Duration.seconds(1) / Self.step)) } ?? .max
        var complete: [[UInt8]] = []
        urgent.carry(&budget, into: &complete)
        ordinary.carry(&budget, into: &complete)
        waitingBytes -= complete.reduce(0) { $0 + $1.count }
        return complete
    }
}
