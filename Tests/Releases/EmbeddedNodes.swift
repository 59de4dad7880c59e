// A program that embeds three Raft nodes. `Scripts/releases` links it with a release to write data, and with later
// builds to read that data.
//
// Arguments: MACHINE DIRECTORY SNAPSHOT-AFTER-ENTRIES WORD…. It appends the words, and prints each node's words on one
// line. Without arguments, it prints the names of its state machines.

import Conclave
import ConclaveRaft
import Foundation
import RaftCore

/// A list of words with hand-written coding.
struct PlainWords: StateMachine {
    var words: [String] = []

    mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) -> String {
        words.append(String(decoding: command, as: UTF8.self))
        return "\(words.count)"
    }

    func answer(_ separator: String) -> String { words.joined(separator: separator) }

    static func encode(_ response: String) -> [UInt8] { Array(response.utf8) }

    static func decode(response: [UInt8]) -> String { String(decoding: response, as: UTF8.self) }

    func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
        try Array(answer(" ").utf8).withUnsafeBytes(write)
    }

    mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {
        var bytes: [UInt8] = []
        try read { bytes += $0 }
        words = String(decoding: bytes, as: UTF8.self).split(separator: " ").map(String.init)
    }
}

/// A list of words that the library encodes. JSON has no infinity, so the library chooses a form for it.
struct CodableWords: CodableStateMachine {
    enum Command: Codable { case append(String, weight: Double) }

    var words: [String] = []
    var weight = 0.0

    mutating func apply(_ command: Command) -> String {
        switch command {
        case .append(let word, let added):
            words.append(word)
            weight += added
        }
        return "\(words.count)"
    }

    func answer(_ separator: String) -> String { weight == .infinity ? words.joined(separator: separator) : "" }
}

@main
enum EmbeddedNodes {
    /// Only ends a hang.
    static let patience = Duration.seconds(120)

    static func main() async {
        do {
            switch CommandLine.arguments.dropFirst().first {
            case "plain": try await run(PlainWords()) { try await $0.submit(Array($1.utf8), timeout: patience) }
            case "codable":
                try await run(CodableWords()) {
                    try await $0.submit(.append($1, weight: .infinity), timeout: patience)
                }
            default: print("plain codable")
            }
        } catch {
            fail("\(error)")
        }
    }

    static func run<Machine: StateMachine>(
        _ machine: Machine,
        append: @Sendable (RaftClient<Machine>, String) async throws -> String
    ) async throws where Machine.Query == String, Machine.Response == String {
        let arguments = CommandLine.arguments
        let ids = [NodeID(1), NodeID(2), NodeID(3)]
        let network = RaftNetwork()
        let systems = ids.map { ActorSystem("node-\($0.rawValue)") }
        let clients = try zip(ids, systems).map { id, system in
            var options = RaftNodeOptions(cluster: "words", id: id, members: Set(ids))
            options.snapshotAfterEntries = Int(arguments[3])!
            let node = try RaftNode(
                options,
                machine: machine,
                storage: .directory("\(arguments[2])/\(id.rawValue)"),
                transport: .inMemory(network),
                in: system
            )
            // The other nodes would repair this one, and so hide the bug.
            if !node.recoveryNotes.isEmpty { fail("\(id) does not find its data intact: \(node.recoveryNotes)") }
            return try RaftClient([node], in: system)
        }
        for word in arguments.dropFirst(4) { _ = try await append(clients[0], word) }
        for client in clients { print(try await client.query(" ", timeout: patience)) }
        for system in systems { await system.shutdown() }
    }

    static func fail(_ text: String) -> Never {
        FileHandle.standardError.write(Data("\(text)\n".utf8))
        exit(1)
    }
}
