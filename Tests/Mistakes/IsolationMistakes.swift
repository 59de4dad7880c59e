// Programs that would race if the main actor is the default isolation. `Scripts/rules/mistakes` reads their errors.

import ConclaveCluster

var visits = 0

struct Visitor: Behavior {
    // error: main actor-isolated var 'visits'
    func receive(_ count: consuming Int, _ context: borrowing Context<Int>) { visits += count }
}

struct Late {}

// error: crosses into main actor-isolated code
extension Late: Behavior {
    func receive(_ count: consuming Int, _ context: borrowing Context<Int>) {}
}

protocol Counting: Behavior where Message == Int {}

extension Counting {
    func receive(_ count: consuming Int, _ context: borrowing Context<Int>) {}
}

// error: crosses into main actor-isolated code
struct Counter: Counting {}

/// No mistake: a program may code this type only on the main actor.
struct LocalVisits: CompactCodable {
    func write(to writer: inout CompactWriter) throws { try writer.write(visits) }
    init(reading reader: inout CompactReader) {}
}

nonisolated struct Visits: CompactCodable {
    // error: main actor-isolated var 'visits'
    func write(to writer: inout CompactWriter) throws { try writer.write(visits) }
    init(reading reader: inout CompactReader) {}
}

struct Ticket: Codable { let number: Int }

func waiting(_ count: consuming Int, _ context: borrowing Context<Int>) -> Becoming<Int>.Next { .same }

func start(in system: ActorSystem) throws {
    // error: loses global actor 'MainActor'
    try system.spawn { Becoming(waiting) }
    // error: main actor-isolated var 'visits'
    try system.spawn { Supervisor { _ in visits += 1 } }
    // error: main actor-isolated var 'visits'
    Agent(0, in: system).send { $0 = visits }
}

func join(_ cluster: ActorCluster) throws {
    // error: main actor-isolated conformance of 'Ticket'
    _ = try cluster.group("tickets", of: Ticket.self)
}
