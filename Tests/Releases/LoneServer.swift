// A cluster of one server without a port for peers. `Scripts/releases` writes and reads its data with
// `conclave inspect`. Its types describe stored data: add to them, but change nothing.
//
// Arguments: DIRECTORY KIND,… [CLUSTER-NAME BACKUP]. It hosts these kinds, prints the port of its inspector, and runs
// until its input ends.

import ConclaveCluster
import ConclaveInspector
import Foundation

struct Refusal: Error, CustomStringConvertible {
    let description = "the invoice refuses"
}

/// Has the types of values whose JSON could take several forms.
struct Invoice: DurableBehavior {
    static let kind = "invoice"
    static let version = 3

    enum Step: Codable {
        case open
        case paid(Int, by: String?)
    }

    enum Message: Codable {
        case note(String, Reply<Int>)
        case pay, refuse
    }

    var notes: [String] = []
    var step = Step.open
    var date: Date?
    var total: Decimal?
    var seal: Data?
    var numbers: [String: Int64] = [:]

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch consume message {
        case .note(let text, let reply):
            notes.append(text)
            reply(notes.count)
        case .pay:
            step = .paid(7, by: "\"ü\"\n")
            date = Date(timeIntervalSince1970: 1_700_000_000.0625)
            total = Decimal(string: "19.99")
            seal = Data([0, 255])
            numbers = ["least": .min]
            try turn.startTimer("dated", at: Date(timeIntervalSince1970: 6_000_000_000), send: .refuse)
            try turn.send(turn.key, to: Journal.self, key: "journal")
        case .refuse: throw Refusal()
        }
    }
}

/// No server hosts this kind during a recording, so the sends to it wait with their traces.
struct Journal: DurableBehavior {
    static let kind = "journal"
    var lines: [String] = []

    mutating func receive(_ message: consuming String, _ turn: inout Turn<Self>) {
        lines.append(message + " " + (Tracer.traceOfTurn ?? "untraced"))
    }
}

struct Shelf: DurableAgentState {
    static let kind = "shelf"
    static let functions: [any AgentFunction<Shelf>.Type] = [Put.self]
    var books: [String] = []
}

struct Put: AgentFunction {
    static let name = "put"
    let book: String

    func callAsFunction(_ shelf: inout Shelf) -> Int {
        shelf.books.append(book)
        return shelf.books.count
    }
}

/// Its casts wait in the stored data while no server hosts the shelf.
struct Donor: DurableBehavior {
    static let kind = "donor"

    mutating func receive(_ book: consuming String, _ turn: inout Turn<Self>) throws {
        try turn.cast(Put(book: book), to: "gifts")
    }
}

struct Tracer: DurableInstrument {
    @TaskLocal static var traceOfTurn: String?
    let currentTrace: String? = "traced"

    func turn(_ work: DurableWork, _ body: () throws -> Void) throws {
        try Self.$traceOfTurn.withValue(work.trace, operation: body)
    }
}

@main
enum LoneServer {
    static func main() async throws {
        let arguments = Array(CommandLine.arguments.dropFirst())
        var options = ActorClusterOptions(directory: arguments[0])
        options.durableInstrument = Tracer()
        if arguments.count > 2 {
            options.name = arguments[2]
            options.restoreFrom = arguments[3]
        }
        let system = ActorSystem("lone")
        let cluster = try await ActorCluster(options, in: system)
        if arguments[1].contains(Invoice.kind) { _ = try cluster.host(Invoice.self) }
        if arguments[1].contains(Journal.kind) { _ = try cluster.host(Journal.self) }
        if arguments[1].contains(Shelf.kind) { _ = try cluster.host(Shelf.self) }
        if arguments[1].contains(Donor.kind) { _ = try cluster.host(Donor.self) }
        let password = ProcessInfo.processInfo.environment["INSPECTOR_PASSWORD"].map { Secret($0) }
        let inspector = try Inspector.start(
            on: .loopback(port: 0),
            in: system,
            cluster: cluster,
            password: password,
            allowsChanges: true
        )
        FileHandle.standardOutput.write(Data("\(inspector.address.port)\n".utf8))
        while readLine() != nil {}
        await system.shutdown()
    }
}
