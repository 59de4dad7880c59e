internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveKeyValue

/// A simulated client's connection, which speaks the Redis protocol.
struct StoreConnection: Sendable {
    /// How long a client waits for a reply before it closes the connection.
    private static let timeout = Duration.seconds(3)

    private let stream: SimulatedStream
    private let simulation: Simulation
    private var random: SimulationRandom
    private var parser = RESPReplyParser()
    private(set) var isOpen = true

    init(_ stream: SimulatedStream, _ simulation: Simulation, _ random: SimulationRandom) {
        self.stream = stream
        self.simulation = simulation
        self.random = random
    }

    /// Sends a pipeline. Sometimes it arrives in two parts.
    mutating func send(_ commands: [[String]]) async {
        var writer = RESPWriter()
        for words in commands { writer.write(command: words.map { Array($0.utf8) }) }
        var rest = writer.take()[...]
        if random.happens(perMille: 100), let cut = rest.indices.dropFirst().randomElement(using: &random) {
            stream.write(rest[..<cut])
            rest = rest[cut...]
            await simulation.sleep(for: .milliseconds(1))
        }
        stream.write(rest)
    }

    /// The next reply or message. Nil if `time` passes first or the connection ends.
    mutating func receive(until time: Duration) async -> RESPReply? {
        while isOpen {
            do { if let reply = try parser.next() { return reply } } catch {
                simulation.fail("store model: a server sent an invalid reply: \(error)")
                return nil
            }
            let deadline = SimulatedWorld.start + time.nanoseconds
            guard let bytes = await stream.read(until: deadline) else { break }
            if bytes.isEmpty, simulation.time >= time { return nil }
            parser.append(bytes)
        }
        close()
        return nil
    }

    /// The next reply. If it does not arrive in time, closes the connection and returns nil.
    mutating func receive() async -> RESPReply? {
        let reply = await receive(until: simulation.time + Self.timeout)
        if reply == nil { close() }
        return reply
    }

    mutating func ask(_ words: [String]) async -> RESPReply? {
        await send([words])
        return await receive()
    }

    mutating func close() {
        if isOpen { stream.close() }
        isOpen = false
    }
}
