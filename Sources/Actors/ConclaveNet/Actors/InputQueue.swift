/// Input that was read and waits for the actor, and the rule that pauses it automatically. A pure value.
///
/// The actor gets no input while too many of its answers are unsent. But the other side may write before it reads
/// again, and then both would wait. So the connection continues to read into this queue, up to `readAheadBytes`. Beyond
/// that, the actor gets input in short chunks for as long as its unsent answers hardly grow. The same happens
/// earlier if the listener's `ReadAheadBudget` has no room.
///
/// The pause begins above `highWaterBytes` of unsent answers, and ends at a quarter of that.
///
/// The queue is at most as large as the output limit. If a listener's actor has sent only answers to input since its
/// output was last empty, the queue is no larger than those answers: after 3 MiB of answers, it reads 3 MiB ahead.
/// Output counts as such an answer if `bytesReceived` sends it, or if the last call of that hook has left a
/// `context.ask` or `context.run` open.
struct InputQueue: Sendable {
    private enum State: Equatable {
        case flowing
        case held
        /// Like `overflowing`, but only the budget has stopped the queue so far.
        case crowded(answerLimitBytes: Int)
        /// Held, and the queue has been full. It passes on its excess while fewer bytes of answers are unsent.
        case overflowing(answerLimitBytes: Int)
    }

    static let largestChunkBytes = 256 << 10
    /// Shorter chunks are joined, so that their number stays small.
    private static let shortChunkBytes = 16 << 10

    let limitBytes: Int
    private var state = State.flowing
    private var chunks: [[UInt8]] = []
    private(set) var count = 0
    /// The unsent bytes. Any of them may be an answer, because input can cause output through other actors.
    private var answerBytes = 0
    /// The size of the answers since the output was last empty, or the limit if some of them may be requests.
    private var readAheadBytes = 0
    /// The queue is held, or has not been empty since.
    private var hasBacklog = false
    private var hasSharedRoom = true

    init(limitBytes: Int) { self.limitBytes = limitBytes }

    var isEmpty: Bool { count == 0 }
    var isHeld: Bool { state != .flowing }
    var wantsInput: Bool { isHeld ? !isFull : isEmpty }
    var hasChunk: Bool { !isEmpty && allowedBytes > 0 }
    /// The input that was read ahead.
    var backlogBytes: Int { hasBacklog ? count : 0 }

    private var isFull: Bool { count >= readAheadBytes || !hasSharedRoom }
    var highWaterBytes: Int { min(limitBytes / 2, 1 << 20) }

    private var allowedBytes: Int {
        switch state {
        case .flowing: .max
        case .held: 0
        case .crowded(let answerLimitBytes), .overflowing(let answerLimitBytes):
            isFull ? min(answerLimitBytes - answerBytes, Self.shortChunkBytes) : 0
        }
    }

    mutating func append(_ bytes: UnsafeRawBufferPointer) {
        count += bytes.count
        for start in stride(from: 0, to: bytes.count, by: Self.largestChunkBytes) {
            // SAFETY: a part of `bytes`, which is copied here.
            let chunk = UnsafeRawBufferPointer(rebasing: bytes[start...].prefix(Self.largestChunkBytes))
            if let last = chunks.indices.last, chunks[last].count + chunk.count <= Self.shortChunkBytes {
                chunks[last] += chunk
            } else {
                chunks.append([UInt8](chunk))
            }
        }
    }

    /// The next bytes for the actor, if it may have any.
    mutating func takeChunk() -> [UInt8]? {
        guard hasChunk else { return nil }
        var chunk = chunks.removeFirst()
        if chunk.count > allowedBytes {
            chunks.insert(Array(chunk[allowedBytes...]), at: 0)
            chunk = Array(chunk[..<allowedBytes])
        }
        count -= chunk.count
        if isEmpty { chunks = [] }
        return chunk
    }

    mutating func removeAll() { self = InputQueue(limitBytes: limitBytes) }

    mutating func countAnswer(sizeBytes: Int, mayBeRequest: Bool) {
        answerBytes += sizeBytes
        readAheadBytes = mayBeRequest ? limitBytes : readAheadBytes + min(sizeBytes, limitBytes - readAheadBytes)
    }

    /// Call it after each attempt to write, and after `append`.
    mutating func update(unsentBytes: Int) {
        answerBytes = min(answerBytes, unsentBytes)
        if answerBytes == 0 { readAheadBytes = 0 }
        if answerBytes <= highWaterBytes / 4 { state = .flowing }
        if state == .flowing, answerBytes > highWaterBytes { state = .held }
        hasBacklog = isHeld || (hasBacklog && !isEmpty)
        if case .overflowing = state { return }
        if isHeld, count >= readAheadBytes {
            // One large send can leave no room. Without any input, two such senders would wait for each other.
            let roomBytes = limitBytes - unsentBytes >= 8 ? limitBytes - unsentBytes : limitBytes
            state = .overflowing(answerLimitBytes: answerBytes + min(roomBytes, readAheadBytes) / 8)
        }
    }

    /// Takes the budget's answer for `backlogBytes`.
    mutating func update(hasSharedRoom: Bool) {
        self.hasSharedRoom = hasSharedRoom
        guard state == .held, !hasSharedRoom else { return }
        state = .crowded(answerLimitBytes: answerBytes + min(max(0, limitBytes - answerBytes), highWaterBytes) / 8)
    }
}
