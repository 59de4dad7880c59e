import ConclaveCluster

/// Its fields follow from the number of its last step. The two builds store `size` with different types.
struct Ticket<Size: Codable & Numeric & Sendable>: DurableBehavior, Sendable {
    static var kind: String { "ticket" }

    enum Message: Codable, Sendable { case step(Int, Reply<Done>) }

    var step = 0
    var tags: [String?] = []
    var size: Size = 0

    init() {}

    init(step: Int) {
        self.step = step
        tags = TicketModel.tags(after: step).map { $0 == TicketQuery.noTag ? nil : String($0) }
        size = Size(exactly: TicketModel.size(after: step)) ?? 0
    }

    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        step = try fields.decode(Int.self, forKey: .step)
        tags = try fields.decode([String?].self, forKey: .tags)
        size = Size(exactly: Int(try fields.decode(Double.self, forKey: .size))) ?? 0
    }

    var json: String {
        let list = tags.map { tag in tag.map { #""\#($0)""# } ?? "null" }.joined(separator: ",")
        return #"{"step":\#(step),"tags":[\#(list)],"size":\#(size)}"#
    }

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
        guard let load = TicketLoad.current else { preconditionFailure("a ticket runs only in the durable workload") }
        guard case .step(let number, let reply) = message else { return }
        // After a deletion, the state cannot tell that a message is a late repetition.
        if load.isOpen(number) {
            if TicketModel.deletes(number) { turn.delete() } else { self = Ticket(step: number) }
        }
        reply()
    }
}

typealias OldTicket = Ticket<Int>
typealias NewTicket = Ticket<Double>
