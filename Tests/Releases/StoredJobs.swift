// The part of DurableServers that writes jobs in each state, and lets them end. Its types describe stored data: add to
// them, but change nothing.

import ConclaveCluster
import Foundation
import Synchronization

/// The parts of the recording that have begun. Empty while a later build reads the data.
let recordedParts = Mutex<Set<Substring>>([])

/// Gives one type several kinds.
protocol KindName: Sendable { static var kind: String { get } }

/// Starters that are hosted throughout a recording.
enum Present: KindName { static let kind = "present" }
/// Starters that are hosted only to start their jobs, so that the outcomes wait.
enum Absent: KindName { static let kind = "absent" }

// The kinds of jobs, named for how a recording runs them.
enum Unhosted: KindName { static let kind = "unhosted" }
enum OneSlot: KindName { static let kind = "one-slot" }
enum LongDelay: KindName { static let kind = "long-delay" }
enum ShortDelay: KindName { static let kind = "short-delay" }
enum Pausing: KindName { static let kind = "pausing" }
enum OtherType: KindName { static let kind = "other-type" }

enum StarterMessage: Codable, Sendable {
    case start(label: String, kind: String, Reply<String>)
    case cancel(label: String, Reply<Done>)
    /// Sends 1,000 fillers to this key of `Absent`.
    case fill(String, Reply<Done>)
    case filler
    case ended(Ending)
}

struct Ending: Codable {
    let label: String
    let outcome: JobOutcome<String>

    /// During a recording, the message for the failure of the job `unencodable` cannot be made.
    func encode(to encoder: any Encoder) throws {
        if label.hasSuffix(":unencodable"), case .failed = outcome, recordedParts.withLock({ !$0.isEmpty }) {
            throw Failure(description: "this build cannot encode the outcome")
        }
        var fields = encoder.container(keyedBy: CodingKeys.self)
        try fields.encode(label, forKey: .label)
        try fields.encode(outcome, forKey: .outcome)
    }
}

struct Starter<Name: KindName>: DurableBehavior {
    static var kind: String { Name.kind }

    var jobs: [String: JobID] = [:]
    /// Each outcome adds a line that begins with its job's label.
    var outcomes: [String] = []
    var fillers = 0

    mutating func receive(_ message: consuming StarterMessage, _ turn: inout Turn<Self>) throws {
        switch consume message {
        case .start(let label, let kind, let reply):
            let job =
                switch kind {
                case Unhosted.kind: try turn.start(Chore<Unhosted>(label: label))
                case OneSlot.kind: try turn.start(Chore<OneSlot>(label: label))
                case LongDelay.kind: try turn.start(Chore<LongDelay>(label: label))
                case ShortDelay.kind: try turn.start(Chore<ShortDelay>(label: label))
                case Pausing.kind: try turn.start(Chore<Pausing>(label: label))
                case OtherType.kind: try turn.start(Chore<OtherType>(label: label))
                default: throw Failure(description: "no job has the kind \(kind)")
                }
            jobs[label] = job
            reply(job.key)
        case .cancel(let label, let reply):
            if let job = jobs[label] { try turn.cancel(job) }
            reply()
        case .fill(let key, let reply):
            for _ in 0..<1000 { try turn.send(.filler, to: Starter<Absent>.self, key: key) }
            reply()
        case .filler:
            fillers += 1
            // Each of the 10,000 turns encodes the state, and this starter cancels nothing.
            jobs = [:]
        case .ended(let ending):
            let text =
                switch ending.outcome {
                case .done(let value): "done \(value)"
                case .failed(let failure): "failed \(failure)"
                default: "\(ending.outcome)"
                }
            outcomes.append("\(ending.label) \(text)")
        }
    }
}

struct Chore<Name: KindName>: DurableJob {
    static var kind: String { Name.kind }

    /// The part of the recording, a colon, and what the work does during the recording.
    let label: String
    /// Stays nil, because the stored form of a state notes absent fields.
    var remark: String?

    func message(for outcome: JobOutcome<String>) -> StarterMessage { .ended(Ending(label: label, outcome: outcome)) }

    /// The work during a recording.
    func record(_ attempt: JobAttempt) async throws -> String {
        let words = label.split(separator: ":")
        // Polls, because the work must not block.
        while !recordedParts.withLock({ $0.contains(words[0]) }) { try await Task.sleep(for: .milliseconds(50)) }
        switch words[1] {
        case "done", "done-no-room": return "\(attempt.key) recorded"
        case "failed", "failed-no-room", "unencodable": throw JobFailure(attempt.key)
        case "delayed", "due", "paused": throw Failure(description: "the attempt fails")
        case "cancelling": await Task { try? await Task.sleep(for: .seconds(3600)) }.value
        default:
            if words[1] == "checkpoint" { try attempt.saveCheckpoint(label) }
            try await Task.sleep(for: .seconds(3600))
        }
        throw Failure(description: "the recording takes too long")
    }

    /// The work of a later build.
    func finish(_ attempt: JobAttempt) throws -> String {
        if let last = try attempt.lastCheckpoint(as: String.self) { return "\(attempt.key) after \(last)" }
        return "\(attempt.key) \(attempt.number == 1 ? "first" : "again")"
    }
}

/// The commands for jobs on one server.
struct JobCommands {
    let server: ActorCluster
    private let patience = DurableServers.patience

    func run(_ words: [String]) async throws -> [String: Any] {
        switch words[0] {
        case "host-present": _ = try server.host(Starter<Present>.self)
        case "host-absent": _ = try server.host(Starter<Absent>.self)
        case "begin": recordedParts.withLock { _ = $0.insert(words[1][...]) }
        case "record-one-slot": try record(OneSlot.self, limit: 1, delay: Notebook.century)
        case "record": try recordOthers()
        case "finish":
            try finish(Unhosted.self)
            try finish(OneSlot.self)
            try finish(LongDelay.self)
            try finish(ShortDelay.self)
            try finish(Pausing.self)
            try finish(OtherType.self)
        case "start":
            let key: String = try await ask(words[1], id: words[2]) { .start(label: words[2], kind: words[3], $0) }
            return ["key": key]
        case "cancel": let _: Done = try await ask(words[1], id: "cancel " + words[2]) { .cancel(label: words[2], $0) }
        case "fill": let _: Done = try await ask("filling", id: words[2]) { .fill(words[1], $0) }
        case "describe": return try await describe()
        default: throw Failure(description: "no command")
        }
        return [:]
    }

    private func record<Name: KindName>(_ name: Name.Type, limit: Int = 16, delay: Duration) throws {
        let backoff = RestartBackoff(delay, upTo: delay)
        try server.run(Chore<Name>.self, limit: limit, timeout: .seconds(3600), backoff: backoff) {
            try await $0.record($1)
        }
    }

    private func recordOthers() throws {
        try record(LongDelay.self, delay: Notebook.century)
        try record(ShortDelay.self, delay: .seconds(5))
        let options = JobOptions(attempts: 1, pausesAfterLastAttempt: true)
        try server.run(Chore<Pausing>.self, options: options) { try await $0.record($1) }
        let other = JobKind(OtherType.kind, input: Int.self) { (_: JobOutcome<Int>) in StarterMessage.filler }
        try server.run(other) { number, _ in number }
    }

    private func finish<Name: KindName>(_ name: Name.Type) throws {
        try server.run(Chore<Name>.self) { try $0.finish($1) }
    }

    /// The starters `present` and `filling` have the kind `Present`.
    private func ask<Answer: Codable & Sendable>(
        _ key: String,
        id: String,
        _ message: (Reply<Answer>) -> sending StarterMessage
    ) async throws -> Answer {
        if key == "present" || key == "filling" {
            return try await server.host(Starter<Present>.self).ask(key, requestID: id, timeout: patience, message)
        }
        return try await server.host(Starter<Absent>.self).ask(key, requestID: id, timeout: patience, message)
    }

    /// The starters and the jobs in this server's replica, by their keys.
    private func describe() async throws -> [String: Any] {
        let directory = server.durableActors
        var found: [String: [String: Any]] = ["starters": [:], "jobs": [:]]
        for kind in try await directory.kinds(timeout: patience) {
            for key in try await directory.keys(of: kind.name, timeout: patience) {
                let actor = try await directory.actor(key, of: kind.name, timeout: patience)
                found[kind.name.hasPrefix("conclave.job/") ? "jobs" : "starters"]?[key] = [
                    "state": try parsed(actor.stateJSON), "waiting": actor.waitingMessages,
                ]
            }
        }
        return found
    }
}
