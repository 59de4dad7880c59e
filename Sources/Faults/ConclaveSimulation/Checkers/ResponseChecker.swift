internal import ConclaveActorSimulation
internal import ConclaveRaft
internal import RaftCore

/// The same command gives the same response on every server (Raft §2), and a repeated command can decode it.
///
/// Different encodings prove nothing, because sets and dictionaries encode in any order. So values are compared.
struct ResponseChecker<Machine: StateMachine> {
    /// Beyond this size, the checker forgets the responses so far.
    private static var limitBytes: Int { 64 << 20 }

    private var responses: [LogIndex: (bytes: [UInt8], server: NodeID)] = [:]
    private var sizeBytes = 0
    private var unstablePaths: Set<String> = []

    mutating func look(at bytes: [UInt8], to index: LogIndex, of server: NodeID) -> String? {
        let first = responses[index]
        guard first?.bytes != bytes else { return nil }
        do {
            let response = try Machine.decode(response: bytes)
            guard let first else {
                keep(bytes, to: index, of: server)
                return nil
            }
            let earlier = try Machine.decode(response: first.bytes)
            guard let path = try difference(earlier, response) else { return nil }
            let other = first.server == server ? "before its restart it" : "server \(first.server)"
            return "responses: server \(server) answers entry \(index.rawValue) with \(messageText(response)), "
                + "but \(other) answered \(messageText(earlier))" + (path.isEmpty ? "" : " (see `\(path)`)")
                + ": does a snapshot leave out a property, or does `apply` depend on random numbers, a clock, "
                + "or the order of a dictionary or a set?"
        } catch {
            return "responses: `decode(response:)` cannot read what `encode` has returned for entry "
                + "\(index.rawValue), so a repeated command would lose its answer: \(error)"
        }
    }

    private mutating func keep(_ bytes: [UInt8], to index: LogIndex, of server: NodeID) {
        if sizeBytes > Self.limitBytes {
            responses = [:]
            sizeBytes = 0
        }
        responses[index] = (bytes, server)
        sizeBytes += 64 + bytes.count
    }

    private mutating func difference(_ one: Machine.Response, _ other: Machine.Response) throws -> String? {
        try ValueDifference.firstPath(between: one, and: other, except: &unstablePaths) {
            try Machine.decode(response: Machine.encode($0))
        }
    }
}
