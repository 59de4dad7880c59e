import Conclave

/// The records that wait for one peer, and the order in which they leave. A pure value.
///
/// Small records leave in the order appended. A large message opens a lane for its sender, and leaves in pieces beside
/// them. Only that sender's later records wait in the lane.
struct SendQueue<Sender: Equatable & Sendable> {
    /// What a record must not overtake, besides earlier small records that wait in no lane.
    enum Order {
        case none
        case after(Sender)
        /// The order of a record whose sender is not known.
        case afterAll
    }

    struct Item {
        fileprivate let number: UInt64
        fileprivate let sender: Sender?
        fileprivate let head: [UInt8]
        fileprivate let payload: [UInt8]

        fileprivate var sizeBytes: Int { head.count + payload.count }
    }

    private struct Lane {
        let sender: Sender
        var large: Item
        /// `large` starts when this many bytes of small records have left, among them its sender's earlier ones.
        var barrier: Int
        var sentBytes = 0
        var behind = Ring<Item>()
    }

    /// Small records in full chunks, and in the chunk that is being filled.
    private var chunks = Ring<[UInt8]>()
    private var chunk: [UInt8] = []
    private var smallBytesAppended = 0
    private var smallBytesSent = 0
    /// The first `WireLimit.streams` lanes take turns. A lane goes to the end after each large message.
    private var lanes: [Lane] = []
    private var turn = 0
    private var laneBytes = 0
    private var afterAll = Ring<Item>()
    private var lastNumber: UInt64 = 0
    /// What has left its lane. The caller releases it outside its lock, because that can take long or run user code.
    var spent: [Item] = []

    var sizeBytes: Int { smallBytesAppended - smallBytesSent + laneBytes }

    /// The senders whose records a small one could overtake.
    var sendersInLanes: [Sender] { lanes.map(\.sender) }

    /// The bytes that count against a limit for this record.
    ///
    /// Small records and lanes count separately, so that a large message takes no capacity from other senders. The
    /// oldest large message does not count, like the message that an actor is handling.
    func backlog(for record: FrameRecord, _ order: Order) -> Int {
        guard takesLane(record, order) else { return smallBytesAppended - smallBytesSent }
        return laneBytes - (lanes.first?.large.sizeBytes ?? 0)
    }

    func takesLane(_ record: FrameRecord, _ order: Order) -> Bool { record.isLarge || isHeld(order) }

    private func isHeld(_ order: Order) -> Bool {
        switch order {
        case .none: false
        case .after(let sender): !lanes.isEmpty && lanes.contains { $0.sender == sender }
        case .afterAll: !lanes.isEmpty
        }
    }

    /// Only a message may be large, and it needs a sender.
    mutating func append(_ record: FrameRecord, payload: [UInt8] = [], _ order: Order) {
        if !takesLane(record, order) {
            let before = chunk.count
            record.write(to: &chunk)
            chunk.append(contentsOf: payload)
            return recordSmall(chunk.count - before)
        }
        var head: [UInt8] = []
        record.write(to: &head)
        lastNumber += 1
        laneBytes += head.count + payload.count
        guard case .after(let sender) = order else {
            return afterAll.append(Item(number: lastNumber, sender: nil, head: head, payload: payload))
        }
        let item = Item(number: lastNumber, sender: sender, head: head, payload: payload)
        if let lane = lanes.firstIndex(where: { $0.sender == sender }) {
            lanes[lane].behind.append(item)
        } else {
            lanes.append(Lane(sender: sender, large: item, barrier: smallBytesAppended))
        }
    }

    private mutating func recordSmall(_ count: Int) {
        smallBytesAppended += count
        guard chunk.count >= WireLimit.pieceBytes else { return }
        chunks.append(chunk)
        chunk = []
    }

    /// Appends the records of one frame: a chunk of small records, and a piece. Appends nothing if nothing can leave.
    mutating func takeRecords(into bytes: inout [UInt8]) {
        let before = bytes.count
        if let full = chunks.popFirst() {
            bytes.append(contentsOf: full)
        } else {
            bytes.append(contentsOf: chunk)
            chunk.removeAll(keepingCapacity: true)
        }
        smallBytesSent += bytes.count - before
        let active = min(lanes.count, WireLimit.streams)
        for _ in 0..<active {
            turn = (turn + 1) % active
            if lanes[turn].barrier <= smallBytesSent, lanes[turn].sentBytes < lanes[turn].large.sizeBytes {
                return takePiece(of: turn, into: &bytes)
            }
        }
    }

    private mutating func takePiece(of lane: Int, into bytes: inout [UInt8]) {
        let item = lanes[lane].large
        let start = lanes[lane].sentBytes
        let end = min(start + WireLimit.pieceBytes, item.sizeBytes)
        let split = item.head.count
        FrameRecord.piece(stream: item.number, totalBytes: item.sizeBytes, sizeBytes: end - start).write(to: &bytes)
        bytes.append(contentsOf: item.head[min(start, split)..<min(end, split)])
        bytes.append(contentsOf: item.payload[max(start - split, 0)..<max(end - split, 0)])
        lanes[lane].sentBytes = end
        if end == item.sizeBytes, end <= WireLimit.inlineBytes { advance(lane) }
    }

    /// Returns false if no message waits for this receipt.
    mutating func recordReceipt(of stream: UInt64) -> Bool {
        let lane = lanes.firstIndex { $0.large.number == stream && $0.sentBytes == $0.large.sizeBytes }
        if let lane { advance(lane) }
        return lane != nil
    }

    /// Releases the records behind a large message, up to the next large one.
    private mutating func advance(_ index: Int) {
        var lane = lanes.remove(at: index)
        laneBytes -= lane.large.sizeBytes
        spent.append(lane.large)
        while let item = lane.behind.popFirst() {
            guard item.sizeBytes <= WireLimit.pieceBytes else {
                lanes.append(Lane(sender: lane.sender, large: item, barrier: smallBytesAppended, behind: lane.behind))
                break
            }
            release(item)
        }
        let oldest = lanes.lazy.map(\.large.number).min() ?? .max
        while let item = afterAll.first, item.number < oldest {
            _ = afterAll.popFirst()
            release(item)
        }
    }

    private mutating func release(_ item: Item) {
        laneBytes -= item.sizeBytes
        chunk.append(contentsOf: item.head)
        chunk.append(contentsOf: item.payload)
        recordSmall(item.sizeBytes)
    }
}
