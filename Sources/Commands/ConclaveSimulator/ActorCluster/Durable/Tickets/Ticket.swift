import ConclaveCluster

/// Its fields follow from the number of its last step. The two builds store `size` with different types.
struct Ticket<Size: Codable & Numeric & Sendable>: DurableBehavior, Sendable {
    static var kind: String { "ticket" }

    enum Message: Codable, Sendable { case step(Int, Reply<Done>) }

    var step = 0
    var tags: [String] = []
    var size: Size = 0

    init() {}

    init(step: Int) {
        self.step = step
        tags = Array(["a", "b", "c"].dropFirst(step % 4).prefix(2))
        size = Size(exactly: step * step % 7) ?? 0
    }

    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        step = try fields.decode(Int.self, forKey: .step)
        tags = try fields.decode([String].self, forKey: .tags)
        size = Size(exactly: Int(try fields.decode(Double.self, forKey: .size))) ?? 0
    }

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
        guard case .step(let number, let reply) = message else { return }
        if number > step { self = Ticket(step: number) }
        reply()
    }
}

typealias OldTicket = Ticket<Int>
typealias NewTicket = Ticket<Double>

/// One step at a time changes one ticket. So the number of committed steps tells the states of all tickets.
struct TicketModel {
    struct Query {
        let tag: String
        let leastSize: Int
        let isDescending: Bool

        /// The steps of the matching tickets, in the order of the index.
        func filter(_ steps: [Int]) -> [Int] {
            let tickets = steps.filter { $0 > 0 }.map(OldTicket.init)
            let found = tickets.filter { $0.tags.contains(tag) && $0.size >= leastSize }.sorted { $0.size < $1.size }
            return (isDescending ? found.reversed() : found).map(\.step)
        }
    }

    static let keys = (0..<5).map { "ticket-\($0)" }

    /// The last step that a reply or a read has shown.
    private(set) var known = 0
    private var begun = 0

    /// Returns the same step until that is known.
    mutating func beginStep() -> Int {
        begun = known + 1
        return begun
    }

    mutating func confirm(_ step: Int) { known = max(known, step) }

    /// Requires a moment within a call at which `expected` gives the call's answer.
    ///
    /// - Parameters:
    ///   - start: the value of `known` when the call began.
    ///   - expected: gets the last step of each key, or 0.
    mutating func observe(_ answer: [Int], of call: String, since start: Int, expected: ([Int]) -> [Int])
        throws(Violation)
    {
        let count = Self.keys.count
        let answers = (start...begun).map { moment in
            expected((0..<count).map { max(0, moment - (moment + count - $0) % count) })
        }
        guard let offset = answers.firstIndex(of: answer) else {
            throw Violation(checker: "queries", finding: "\(call) gave \(answer), but its moments had \(answers)")
        }
        confirm(start + offset)
    }
}
