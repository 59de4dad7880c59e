import ConclaveCluster
import ConclaveSimulation
import Testing

private struct Shelf: RemoteAgentState {
    static let functions: [any AgentFunction<Shelf>.Type] = [Put.self, Spoil.self, Report.self, Locate.self]
    var items: [Int] = []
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

    func callAsFunction(_ shelf: inout Shelf) -> Done { Done() }
}

private struct Twins: RemoteAgentState {
    struct Function: AgentFunction {
        static let name = "twin"

        func callAsFunction(_ state: inout Twins) -> Done { Done() }
    }

    static let functions: [any AgentFunction<Twins>.Type] = [Function.self, Function.self]
}

@Suite struct RemoteAgentTests {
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
        try run(ServerPair()) { near, far in
            for agent in [near, far] {
                let error = await remoteError { _ = try await agent.call(Sort()) }
                #expect(error?.typeName == "UnknownFunction")
                #expect(error?.text.contains(#"no function "sort\n". Add it to Shelf.functions"#) == true)
            }
            let error = await remoteError { _ = try await far.call(PutText(item: "one")) }
            #expect(error?.text.contains("arguments.item") == true)
            let items = try await far.call(Put(item: 1))
            #expect(items == [1])
        }
    }

    @Test("an agent with two functions of one name does not start")
    func twins() throws {
        let pair = try ServerPair()
        #expect(throws: ClusterError.self) { try pair.home.system.spawn { RemoteAgent(Twins()) } }
    }
}
