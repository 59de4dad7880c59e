import ConclaveProgram
package import RaftCore

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// A problem that a launcher must show to its operator. With `--json`, a server prints it like a `NodeEvent`:
/// `{"event":"data-lost","id":1,"message":"…"}`
package struct NodeProblem: Equatable, Sendable {
    package enum Kind: String, Decodable, Sendable {
        /// The server exits, because its directory lacks its data. The message has no advice.
        case dataLost = "data-lost"
        case error
    }

    package let kind: Kind
    package let message: String

    init(_ kind: Kind, _ message: String) {
        self.kind = kind
        self.message = message
    }

    package init?(jsonLine: String) {
        guard let wire = try? JSONDecoder().decode(Wire.self, from: Data(jsonLine.utf8)) else { return nil }
        self.init(wire.event, wire.message)
    }

    package func print(of id: NodeID) {
        var line = JSONLine()
        line.begin(kind.rawValue, of: id)
        line.add("message", message)
        StandardStreams.writeOutput(line.text + "\n")
    }

    private struct Wire: Decodable {
        var event: Kind
        var message: String
    }
}
