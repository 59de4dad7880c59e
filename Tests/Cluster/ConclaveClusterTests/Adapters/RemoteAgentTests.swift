import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Testing

private struct Shelf: RemoteAgentState {
    static let functions: [any AgentFunction<Shelf>.Type] = [
        Put.self, Spoil.self, Report.self, Locate.self, Clear.self, Echo.self, Count.self,
    ]
    var items: [Int] = []
}

/// Another build's idea of `Shelf`.
private struct OtherShelf: RemoteAgentState {
    static let functions: [any AgentFunction<OtherShelf>.Type] = [PutText.self, ClearOrTry.self, CountNumber.self]
}

private struct Put: AgentFunction {
    static let name = "put"
    let item: Int

    func callAsFunction(_ shelf: inout Shelf) -> [Int] {
        shelf.items.append(item)
        return shelf.items
    }
}

private struct Spoil: AgentFunction {
    struct Spoiled: Error {}
    static let name = "spoil"

    func callAsFunction(_ shelf: inout Shelf) throws -> Done {
        shelf.items = []
        throw Spoiled()
    }
}

private struct Report: AgentFunction {
    static let name = "report"
    let listener: ActorRef<Int>

    func callAsFunction(_ shelf: inout Shelf) -> Done {
        listener.send(shelf.items.count)
        return Done()
    }
}

/// Changes an item, and returns where the array is afterwards.
private struct Locate: AgentFunction {
    static let name = "locate"

    func callAsFunction(_ shelf: inout Shelf) -> Int {
        shelf.items[0] += 1
        return shelf.items.withUnsafeBufferPointer { Int(bitPattern: $0.baseAddress) }
    }
}

/// Only a newer build would register this.
private struct Sort: AgentFunction {
    static let name = "sort\n"

    func callAsFunction(_ shelf: inout Shelf) -> Done { Done() }
}

/// Another build's idea of `Put`.
private struct PutText: AgentFunction {
    static let name = "put"
    let item: String

    func callAsFunction(_ shelf: inout OtherShelf) -> Done { Done() }
}

private struct Clear: AgentFunction {
    static let name = "clear"

    func callAsFunction(_ shelf: inout Shelf) -> Done {
        shelf.items = []
        return Done()
    }
}

/// A newer build has added an argument to `Clear`.
private struct ClearOrTry: AgentFunction {
    static let name = "clear"
    let dryRun: Bool?

    func callAsFunction(_ shelf: inout OtherShelf) -> Done { Done() }
}

/// Writes a field that it does not read.
private struct Echo: AgentFunction, HasUnstoredProperties {
    static let unstoredProperties: Set<String> = ["note"]
    enum CodingKeys: CodingKey { case listener, note }
    static let name = "echo"
    let listener: ActorRef<Int>
    let note = "derived"

    func callAsFunction(_ shelf: inout Shelf) -> Done {
        listener.send(7)
        return Done()
    }

    init(listener: ActorRef<Int>) { self.listener = listener }

    init(from decoder: any Decoder) throws {
        listener = try decoder.container(keyedBy: CodingKeys.self).decode(ActorRef<Int>.self, forKey: .listener)
    }
}

/// Takes an unreadable text for an empty one.
private struct Count: AgentFunction {
    static let name = "count"
    let text: String

    func callAsFunction(_ shelf: inout Shelf) -> Int { text.utf8.count }

    init(text: String) { self.text = text }

    init(from decoder: any Decoder) throws {
        text = (try? decoder.container(keyedBy: CodingKeys.self).decode(String.self, forKey: .text)) ?? ""
    }
}

/// Another build's idea of `Count`.
private struct CountNumber: AgentFunction {
    static let name = "count"
    let text: Int

    func callAsFunction(_ shelf: inout OtherShelf) -> Int { text }
}

private struct Twins: RemoteAgentState {
    struct Function: AgentFunction {
        static let name = "twin"

        func callAsFunction(_ state: inout Twins) -> Done { Done() }
    }

    static let functions: [any AgentFunction<Twins>.Type] = [Function.self, Function.self]
}

@Suite(.admitted(.computing)) struct RemoteAgentTests {
    private typealias Agent = ActorRef<AgentCall<Shelf>>

    /// Runs `body` with the agent itself, and with its proxy.
    private func run(
        _ pair: ServerPair,
        _ body: @escaping @Sendable (_ near: Agent, _ far: Agent) async throws -> Void
    ) throws {
        try pair.simulation.run {
            let agent = try pair.home.system.spawn("shelf") { RemoteAgent(Shelf()) }
            try await pair.home.register(agent, as: "shelf")
            try await body(agent, pair.away.find("shelf", of: AgentCall<Shelf>.self))
        }
    }

    @Test("functions from another server run in order, and may hold references")
    func functions() throws {
        let pair = try ServerPair()
        try run(pair) { near, far in
            let probe = try Probe<Int>(in: pair.away.system)
            far.cast(Put(item: 1))
            far.cast(Report(listener: probe.ref))
            #expect(try await far.call(Put(item: 2)) == [1, 2])
            #expect(try await near.call(Put(item: 3)) == [1, 2, 3])
            #expect(try await probe.next() == 1)
        }
    }

    @Test("a function that throws changes nothing, and one that cannot copies nothing")
    func throwing() throws {
        let pair = try ServerPair()
        let lines = Topic<String>()
        let logged = lines.events()
        pair.home.system.onLog(from: .warning) { lines.publish($0.text) }
        try run(pair) { near, far in
            far.cast(Put(item: 1))
            far.cast(Spoil())
            let error = await remoteError { _ = try await far.call(Spoil()) }
            #expect(error?.typeName == "Spoiled")
            await #expect(throws: Spoil.Spoiled.self) { try await near.call(Spoil()) }
            #expect(try await far.call(Put(item: 2)) == [1, 2])
            let places = [try await near.call(Locate()), try await near.call(Locate())]
            #expect(places[0] == places[1])
            lines.finish()
            let failures = await logged.reduce(0) { $0 + ($1.contains("cast to /shelf failed") ? 1 : 0) }
            #expect(failures == 1)
        }
    }

    @Test("a function that the agent's build lacks or cannot read gives a clear error")
    func otherBuilds() throws {
        let pair = try ServerPair()
        try run(pair) { near, far in
            let other = try await pair.away.find("shelf", of: AgentCall<OtherShelf>.self)
            for agent in [near, far] {
                let error = await remoteError { _ = try await agent.call(Sort()) }
                #expect(error?.typeName == "UnknownFunction")
                #expect(error?.text.contains(#"no function "sort\n". Add it to Shelf.functions"#) == true)
            }
            let error = await remoteError { _ = try await other.call(PutText(item: "one")) }
            #expect(error?.text.contains("arguments.item") == true)
            let items = try await far.call(Put(item: 1))
            #expect(items == [1])
        }
    }

    @Test("the agent's server logs each function that its build lacks", .proves("function-1"))
    func unknownFunctionIsLogged() throws {
        let pair = try ServerPair()
        let log = AgentLog(pair.home.system)
        try run(pair) { near, far in
            for agent in [near, far] {
                agent.cast(Spoil())
                agent.cast(Sort())
                _ = try? await agent.call(Sort())
            }
            await pair.simulation.sleep(for: .seconds(30))
            for agent in [near, far] { _ = try? await agent.call(Sort()) }
        }
        #expect(log.levels(of: #""sort\n""#) == [.warning, .debug, .warning, .debug, .warning, .warning])
        #expect(log.levels(of: "Spoiled") == [.warning, .debug])
    }

    @Test("the log escapes an agent's path")
    func pathIsEscaped() throws {
        let pair = try ServerPair()
        let log = AgentLog(pair.home.system)
        try pair.simulation.run {
            let near = try pair.home.system.spawn("a\nb") { RemoteAgent(Shelf()) }
            try await pair.home.register(near, as: "shelf")
            let far = try await pair.away.find("shelf", of: AgentCall<Shelf>.self)
            for agent in [near, far] { _ = try? await agent.call(Sort()) }
        }
        #expect(log.levels(of: #"/a\nb"#) == [.warning, .warning])
    }

    @Test("a function that catches the error of an argument is not refused", .proves("function-1"))
    func caughtError() throws {
        let pair = try ServerPair()
        try run(pair) { _, _ in
            let other = try await pair.away.find("shelf", of: AgentCall<OtherShelf>.self)
            let count = try await other.call(CountNumber(text: 7))
            #expect(count == 0)
        }
    }

    @Test("arguments arrive whole, whatever the size of their length")
    func argumentSizes() throws {
        try run(ServerPair()) { _, far in
            for size in [0, 108, 109, 200, 20_000] {
                let count = try await far.call(Count(text: String(repeating: "x", count: size)))
                #expect(count == size)
            }
        }
    }

    @Test("a function with an argument that the build lacks is refused and logged", .proves("function-1"))
    func unknownArgument() throws {
        let pair = try ServerPair()
        let log = AgentLog(pair.home.system)
        try run(pair) { _, far in
            let other = try await pair.away.find("shelf", of: AgentCall<OtherShelf>.self)
            far.cast(Put(item: 1))
            other.cast(ClearOrTry(dryRun: true))
            let error = await remoteError { _ = try await other.call(ClearOrTry(dryRun: true)) }
            #expect(error?.text.contains("arguments.dryRun") == true)
            #expect(try await far.call(Put(item: 2)) == [1, 2])
            // The sender may also be an older build, and the argument a removed one.
            #expect(error?.text.hasSuffix("Keep an old field until no sender sets it") == true)
            #expect(log.levels(of: "dryRun") == [.warning, .debug])
            _ = try await other.call(ClearOrTry(dryRun: nil))
            #expect(try await far.call(Put(item: 3)) == [3])
        }
    }

    @Test("a function may write a field that it does not read, beside a reference")
    func derivedArgument() throws {
        let pair = try ServerPair()
        try run(pair) { _, far in
            let probe = try Probe<Int>(in: pair.away.system)
            _ = try await far.call(Echo(listener: probe.ref))
            #expect(try await probe.next() == 7)
        }
    }

    @Test("an agent with two functions of one name does not start")
    func twins() throws {
        let pair = try ServerPair()
        #expect(throws: ClusterError.self) { try pair.home.system.spawn { RemoteAgent(Twins()) } }
    }
}
