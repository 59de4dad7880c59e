import Conclave
import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Testing

/// Crosses each way to send with each kind of reference and each situation. See *Sending* in ActorRules.md.
@Suite(.admitted(.computing)) struct SendTableTests {
    enum Way: CaseIterable {
        case send, offer, sendWhenRoom, ask
    }

    enum Situation: CaseIterable {
        case full, cancelled, oversized, senderStops, receiverStops
    }

    /// What the sender learns.
    private enum Result {
        case accepted
        case refused(isDeadLetter: Bool)
        /// An ask has failed, and may still be handled.
        case unknown
    }

    /// A word for each situation, and in it a letter for each way. `H`: all messages are handled. `R`: the others
    /// are refused to their sender. `L`: some are lost, and counted as dead letters.
    ///
    /// The sender and the receiver stop with `shutdown`. They share a system in the rows
    /// `local`, `keyed` and `singleton`.
    private static let table: [SendWorld.Reference: String] = [
        .local: "LRHH LRRR HHHH LRHH LRHH",
        .keyed: "HHHH HHRR HHHH HHHH HHHH",
        .remote: "LRHH LRRR LLRR LRRR LRHH",
        .singleton: "HHHH HHRR HHHH HHHH HHHH",
        .remoteSingleton: "HHHH HHRR LLRR HHHH LLLR",
        .durable: "HRHR HRRR LRRR HRRR LLLR",
    ]

    private static let count = 16

    /// The quick size has each reference and each situation.
    private static let cells: [(SendWorld.Reference, Situation)] = testSize(
        quick: [
            (.local, .receiverStops), (.keyed, .cancelled), (.remote, .oversized), (.singleton, .full),
            (.remoteSingleton, .senderStops), (.durable, .full),
        ],
        full: SendWorld.Reference.allCases.flatMap { reference in Situation.allCases.map { (reference, $0) } }
    )

    @Test(
        "each message is handled once, refused to its sender, or counted as lost",
        .proves("mail-14"),
        arguments: cells
    )
    func fates(reference: SendWorld.Reference, situation: Situation) throws {
        let words = try #require(Self.table[reference]).split(separator: " ")
        let expected = String(words[try #require(Situation.allCases.firstIndex(of: situation))])
        let found = try Way.allCases.map { try fate($0, reference, situation) }.joined()
        #expect(found == expected)
    }

    private func fate(_ way: Way, _ reference: SendWorld.Reference, _ situation: Situation) throws -> String {
        let world = try SendWorld(reference)
        let results = try world.simulation.run {
            async let results = Self.produce(way, situation, world)
            // A durable receiver stops during its first commit. Two commits would take all accepted offers.
            let isEarly = reference == .durable && situation == .receiverStops
            await world.simulation.sleep(for: .milliseconds(isEarly ? 20 : 100))
            if situation == .senderStops { await world.sender.system.shutdown() }
            if situation == .receiverStops {
                await world.receiver.system.shutdown()
                // Until then, a router keeps its messages for another receiver.
                await world.sender.stop()
            }
            return await results
        }
        try world.simulation.advance(by: .milliseconds(200) * (Self.count + 1))
        let handled = try world.handled()
        #expect(way == .ask ? handled.count == Set(handled).count : handled == Set(handled).sorted(), "\(way)")
        var lost = 0
        var refusedLetters = 0
        for (number, result) in results {
            switch result {
            case .accepted: if !handled.contains(number) { lost += 1 }
            case .refused(let isDeadLetter):
                #expect(!handled.contains(number), "\(way)")
                if isDeadLetter { refusedLetters += 1 }
            case .unknown: break
            }
        }
        #expect(way == .ask ? lost == 0 : world.deadLetters == lost + refusedLetters, "\(way)")
        if lost > 0 { return "L" }
        return handled.count == results.count ? "H" : "R"
    }

    /// Asks run at the same time, because one alone fills no mailbox.
    private static func produce(_ way: Way, _ situation: Situation, _ world: SendWorld) async -> [Int: Result] {
        if situation == .oversized {
            let row = SendWorld.Row(number: 0, padding: String(repeating: "x", count: SendWorld.limitBytes))
            return [0: await send(row, way, to: world.target)]
        }
        return await withTaskGroup(of: (Int, Result).self) { group in
            var results: [Int: Result] = [:]
            for number in 0..<count {
                if situation == .cancelled, number == 2 { group.cancelAll() }
                group.addTask { (number, await send(SendWorld.Row(number: number), way, to: world.target)) }
                if way != .ask { results[number] = await group.next()?.1 }
            }
            for await (number, result) in group { results[number] = result }
            return results
        }
    }

    private static func send(_ row: SendWorld.Row, _ way: Way, to target: ActorRef<SendWorld.Row>) async -> Result {
        do {
            switch way {
            case .send: target.send(row)
            case .offer: if target.offer(row) != nil { return .refused(isDeadLetter: false) }
            case .sendWhenRoom: try await target.sendWhenRoom(row)
            case .ask: _ = try await target.ask { SendWorld.Row(number: row.number, padding: row.padding, reply: $0) }
            }
            return .accepted
        } catch {
            return way == .ask ? .unknown : .refused(isDeadLetter: !(error is CancellationError))
        }
    }
}
