// A program that runs the servers of an actor cluster. `Scripts/releases` links it with a release to write durable
// actors, and with later builds to read them. Its types describe stored data: add to them, but change nothing.
//
// Arguments: DIRECTORY CLUSTER-NAME SOURCE PORT…. It has one server for each port. Unless SOURCE is "-", a new cluster
// begins with that backup, or with the data of that server's directory. The program reads one command from each line
// of its input, and answers with one line of JSON. A server is down until its command `start`.

import ConclaveCluster
import ConclaveInspector
import Foundation
import Synchronization

struct Failure: Error, CustomStringConvertible {
    let description: String
}

/// A list of lines. Each message that takes effect adds one, so a lost or repeated message shows.
struct Notebook: DurableBehavior, Sendable {
    static let kind = "notebook"
    static let version = 2
    static let century = Duration.seconds(100 * 365 * 86_400)

    enum Action: String, Codable {
        case write, refuse, answerAtLength, delete, deleteKeepingJobs, forward, open, startJob
        case sendGuarded, startGuarded, repeatGuarded, startSoon, startDistant, startAndCancel, startTicking
    }

    enum Message: Codable {
        case act(Action, String, remark: String?, Reply<String>)
        /// Fails until the notebook is open.
        case guarded(String, Int?, remark: String?)
        case tick(failsIfClosed: Bool)
        case ring
        case read(Reply<Notebook>)
        case ended(JobOutcome<String>)
    }

    struct Cover: Codable {
        var title: String?
        var subtitle: String?
        var weight = -1.5
        var bytes: [UInt8] = [0, 255]
        var stamps = ["ü": Int64.min]
    }

    var lines: [String] = []
    var isOpen = false
    var cover = Cover()

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch consume message {
        case .act(let action, let text, let remark, let reply):
            lines.append(text)
            cover.title = remark
            try perform(action, text, &turn)
            switch action {
            case .refuse: reply(throwing: Failure(description: "refused as line \(lines.count)"))
            case .answerAtLength: reply(String(repeating: "x", count: 5000))
            default: reply("line \(lines.count)")
            }
        case .guarded(let text, let number, let remark):
            guard isOpen else { throw Failure(description: "the notebook is closed") }
            lines.append(line(text, number, remark))
        case .tick(let failsIfClosed):
            if !isOpen, failsIfClosed { throw Failure(description: "the notebook is closed") }
            guard isOpen else { return }
            if lines.last == "tick" { try turn.cancelTimer("ticking") }
            lines.append("tick")
        case .ring: lines.append("ring")
        case .read(let reply): reply(self)
        case .ended(.done(let text)): lines.append("\(text) done")
        case .ended(let outcome): lines.append("\(outcome)")
        }
    }

    private mutating func perform(_ action: Action, _ text: String, _ turn: inout Turn<Self>) throws {
        switch action {
        case .write, .refuse, .answerAtLength: break
        case .delete: turn.delete()
        case .deleteKeepingJobs: turn.delete(keepingJobs: true)
        case .open: isOpen = true
        case .startJob: try turn.start(Errand(text: text))
        case .forward:
            try turn.send(.file(text, 1, 2, remark: "both"), to: Archive.self, key: "archive")
            try turn.send(.file(text, nil, 3, remark: "second"), to: Archive.self, key: "archive")
            try turn.send(.file(text, 4, 5, remark: nil), to: Archive.self, key: "archive")
        case .sendGuarded: try turn.send(.guarded(text, nil, remark: "send"), to: Self.self, key: turn.key)
        case .startGuarded: try turn.startTimer("guarded", after: .zero, send: .guarded(text, 7, remark: nil))
        case .repeatGuarded: try turn.startTimer("ticking", every: .milliseconds(200), send: .tick(failsIfClosed: true))
        case .startTicking: try turn.startTimer("ticking", every: .milliseconds(200), send: .tick(failsIfClosed: false))
        case .startSoon: try turn.startTimer("soon", after: .seconds(30), send: .ring)
        case .startDistant:
            try turn.startTimer("distant", after: Self.century, send: .ring)
            try turn.startTimer("rare", every: Self.century * 2, send: .ring)
        case .startAndCancel:
            try turn.startTimer("cancelled", after: .zero, send: .ring)
            try turn.cancelTimer("cancelled")
        }
    }
}

/// No server hosts this kind during a recording, so the sends to it wait.
struct Archive: DurableBehavior {
    static let kind = "archive"
    enum Message: Codable { case file(String, Int?, Int, remark: String?) }
    var lines: [String] = []

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
        guard case .file(let text, let first, let second, let remark) = message else { return }
        lines.append("\(line(text, first, remark)) \(second)")
    }
}

/// No server runs this job during a recording, so it waits.
struct Errand: DurableJob {
    static let kind = "errand"
    let text: String

    func message(for outcome: JobOutcome<String>) -> Notebook.Message { .ended(outcome) }
}

func line(_ text: String, _ number: Int?, _ remark: String?) -> String {
    "\(text) \(number.map(String.init) ?? "-") \(remark ?? "-")"
}

func parsed(_ json: String?) throws -> Any {
    try JSONSerialization.jsonObject(with: Data((json ?? "null").utf8), options: .fragmentsAllowed)
}

struct Clerk: Behavior {
    func receive(_ message: consuming Int, _ context: borrowing Context<Int>) {}
}

@main
final class DurableServers: Sendable {
    /// Only ends a hang.
    static let patience = Duration.seconds(120)

    let arguments = Array(CommandLine.arguments.dropFirst())
    /// The servers that have started, by their numbers.
    let servers = Mutex<[UInt64: ActorCluster]>([:])
    /// The token of the singleton's latest instance.
    let token = Mutex<UInt64>(0)

    static func main() async throws {
        let program = DurableServers()
        while let words = readLine()?.split(separator: " ").map(String.init) {
            let answer: [String: Any]
            do { answer = try await program.run(words) } catch { answer = ["error": "\(words): \(error)"] }
            FileHandle.standardOutput.write(try JSONSerialization.data(withJSONObject: answer) + [UInt8(ascii: "\n")])
        }
        let servers = program.servers.withLock { $0.sorted { $0.key < $1.key } }
        for (_, server) in servers { await server.system.shutdown() }
    }

    private func start(_ id: NodeID) async throws -> ActorCluster {
        let addresses = arguments[3...].enumerated().map { (NodeID(UInt64($0 + 1)), "127.0.0.1:\($1)") }
        let peers = Dictionary(uniqueKeysWithValues: addresses)
        var options = ActorClusterOptions(id: id, peers: peers, directory: "\(arguments[0])/\(id.rawValue)")
        options.name = arguments[1]
        if FileManager.default.fileExists(atPath: "\(arguments[2])/IDENTITY") {
            try options.storage.recover(from: .directory(arguments[2]), cluster: options.name, id: id)
        } else if arguments[2] != "-" {
            // The recorded addresses may belong to other programs by now.
            try options.storage.restore(backup: arguments[2], cluster: options.name, id: id, isForced: true)
        }
        let system = ActorSystem("server-\(id.rawValue)", failureOutput: .none)
        system.onLog { FileHandle.standardError.write(Data("\(id) \($0.level): \($0.text)\n".utf8)) }
        return try await ActorCluster(options, in: system)
    }

    /// The first word is the number of a server, the second a command.
    private func run(_ words: [String]) async throws -> [String: Any] {
        let number = UInt64(words[0])!
        if words[1] == "start" {
            let server = try await start(NodeID(number))
            servers.withLock { $0[number] = server }
            return [:]
        }
        guard let server = servers.withLock({ $0[number] }) else { throw Failure(description: "the server is down") }
        let patience = Self.patience
        switch words[1] {
        case "host":
            _ = try server.host(Notebook.self)
            _ = try server.singleton("clerk") { [self] new in
                token.withLock { $0 = new }
                return Clerk()
            }
        case "host-archive": _ = try server.host(Archive.self)
        case "run-jobs": try server.run(Errand.self) { job, _ in job.text }
        case "jobs": return try await JobCommands(server: server).run(Array(words[2...]))
        case "inspect":
            let address = SocketAddress.loopback(port: 0)
            let password = ProcessInfo.processInfo.environment["INSPECTOR_PASSWORD"].map { Secret($0) }
            let inspector = try Inspector.start(
                on: address,
                in: server.system,
                cluster: server,
                password: password,
                allowsChanges: true
            )
            return ["port": Int(inspector.address.port)]
        case "token": return ["token": token.withLock { $0 }]
        case "register":
            return [
                "token": try await server.register(server.system.spawn { Clerk() }, as: words[2], timeout: patience)
            ]
        case "backup": try await server.saveBackup(to: words[2], timeout: patience)
        case "describe": return try await describe(server.durableActors)
        case "read":
            let notebook = try await server.host(Notebook.self).ask(words[2], timeout: patience) { .read($0) }
            return ["state": try JSONSerialization.jsonObject(with: JSONEncoder().encode(notebook))]
        case "retry", "discard":
            let directory = server.durableActors
            for message in try await directory.setAsideMessages(timeout: patience) where message.key == words[2] {
                try await (words[1] == "retry" ? directory.retry : directory.discard)(message, patience)
            }
        default:
            guard let action = Notebook.Action(rawValue: words[1]) else { throw Failure(description: "no command") }
            return ["answer": try await ask(server, action, key: words[2], id: words[3], words.dropFirst(4).first)]
        }
        return [:]
    }

    /// The request id is also the text of the new line.
    private func ask(_ server: ActorCluster, _ action: Notebook.Action, key: String, id: String, _ remark: String?)
        async throws -> String
    {
        do {
            return try await server.host(Notebook.self).ask(key, requestID: id, timeout: Self.patience) {
                .act(action, id, remark: remark, $0)
            }
        } catch let error as RemoteError {
            return "thrown: \(error.text)"
        } catch let error as ClusterError where ["answerLost", "alreadyDone"].contains("\(error.reason)") {
            // The last release, which compiles this file too, has the second name.
            return "already done"
        } catch let error as ClusterError where error.reason == .outcomeUnknown {
            return "unknown"
        }
    }

    /// All actors in this server's replica. A job shows by its outcome instead.
    private func describe(_ directory: DurableDirectory) async throws -> [String: Any] {
        let setAside = try await directory.setAsideMessages(timeout: Self.patience)
        var actors: [String: Any] = [:]
        for kind in try await directory.kinds(timeout: Self.patience) where !kind.name.hasPrefix("conclave.job/") {
            for key in try await directory.keys(of: kind.name, timeout: Self.patience) {
                let actor = try await directory.actor(key, of: kind.name, timeout: Self.patience)
                actors[key] = [
                    "kind": kind.name,
                    "state": try parsed(actor.stateJSON),
                    "waiting": actor.waitingMessages,
                    "timers": actor.timers,
                    "set_aside": try setAside.filter { $0.key == key }.map {
                        ["id": $0.id, "message": try parsed($0.messageJSON), "reason": $0.reason]
                    },
                ]
            }
        }
        return actors
    }
}
