import ConclaveKeyValue
import ConclaveNet
package import ConclaveProgram
import ConclaveRaft
import ConclaveRaftLog
import ConclaveText
import Dispatch
import Foundation
import RaftCore

/// Runs an admin command on a cluster, over the client ports.
/// - Parameter write: receives the text for standard output.
/// - Returns: `.errorReply` if a server does not answer or is not healthy.
/// - Throws: `CommandFailure`: `.unavailable` if no server answers, `.errorReply` if the cluster refuses or servers
///   have different states, `.unknownOutcome` if a change may or may not have been made.
package func runAdmin(_ options: AdminOptions, write: (String) -> Void) throws(CommandFailure) -> ExitCode {
    switch options.action {
    case .status: return try showStatus(options, write)
    case .watchStatus: return watchStatus(options, write)
    case .saveBackup(let path): return try saveBackup(to: path, options, write)
    case .checkBackup(let path): return try showBackup(path, options, write)
    case .members: return try showMembers(options, write)
    case .health: return try showHealth(options, write)
    case .hash: return try showHashes(options, write)
    case .snapshot: return try takeSnapshots(options, write)
    case .add(let id, let address, let isLearner):
        return try order(["RAFT.NODE", "ADD", "\(id)", "\(address)"] + (isLearner ? ["LEARNER"] : []), options, write)
    case .remove(let id): return try order(["RAFT.NODE", "REMOVE", "\(id)"], options, write)
    case .demote(let id): return try order(["RAFT.NODE", "DEMOTE", "\(id)"], options, write)
    case .promote(let id): return try insist(["RAFT.NODE", "PROMOTE", "\(id)"], options, write)
    case .change(let words): return try insist(["RAFT.NODE", "CHANGE"] + words, options, write)
    case .transfer(let target):
        return try order(["RAFT.TRANSFER_LEADER"] + (target.map { ["\($0)"] } ?? []), options, write)
    }
}

// MARK: - Asking

/// The overall timeout for queries that servers answer from memory, normally within milliseconds.
private let questionSeconds = 3
/// The timeout for one server to make a change or to hash its state.
private let orderSeconds = 15
private let snapshotSeconds = 60
/// How long to wait for an answer before also asking the next server. Shorter with many servers, so that the last one
/// is asked in the first half of `questionSeconds`.
func headStart(of count: Int) -> DispatchTimeInterval {
    .milliseconds(min(500, questionSeconds * 500 / max(count, 1)))
}

/// Asks servers until an answer satisfies `isGood`. Falls back to another answer if none does.
private func askAny(
    _ options: AdminOptions,
    _ words: [String],
    isGood: (RESPReply) -> Bool
) throws(CommandFailure) -> RESPReply {
    let addresses = options.firstEndpoints
    let inquiry = Inquiry(words, options, timeoutSeconds: questionSeconds)
    var asked = 0
    var answered = 0
    var poor: RESPReply?
    var fault: CommandFailure?
    while answered < addresses.count {
        if asked < addresses.count {
            inquiry.ask(addresses[asked], place: asked)
            asked += 1
        }
        guard let answer = inquiry.next(within: asked < addresses.count ? headStart(of: addresses.count) : nil)?.answer
        else {
            if asked < addresses.count { continue }
            break
        }
        answered += 1
        switch answer.result {
        case .success(let reply):
            if isGood(reply) { return reply }
            if case .failure? = poor { poor = nil }
            poor = poor ?? reply
        case .failure(let failure): fault = fault ?? failure
        }
    }
    if let poor { return poor }
    throw fault ?? .noAnswer(within: questionSeconds)
}

/// Sends a change to one server after another until one accepts it.
///
/// A change that may have been made is never sent again: repeating it could have a different effect.
/// - Throws: `.unknownOutcome` if the change may have been made.
private func command(_ options: AdminOptions, _ words: [String]) throws(CommandFailure) -> RESPReply {
    var last: CommandFailure?
    for address in options.firstEndpoints {
        let answer = Inquiry.ask(
            address,
            words,
            password: options.password,
            timeoutSeconds: orderSeconds,
            options.timeouts
        )
        if let fault = answer.doubt {
            throw CommandFailure(
                code: .unknownOutcome,
                message: "the outcome is unknown (\(fault.printable)): check with 'conclave status'"
            )
        }
        switch answer.result {
        case .success(.failure(let error)) where ["NOLEADER", "STOPPING"].contains(error.code):
            // The change was not made, but another server may know a leader.
            last = CommandFailure(code: .errorReply, message: "\(error.code) \(error.message)".printable)
        case .success(let reply): return reply
        case .failure(let failure): last = last ?? failure
        }
    }
    throw last ?? CommandFailure(code: .unavailable, message: "there is no server to ask")
}

/// Asks the given endpoints, or else all members, concurrently. Throws `.unavailable` if none answers.
private func askAll(
    _ options: AdminOptions,
    _ words: [String],
    timeoutSeconds: Int = questionSeconds
) throws(CommandFailure) -> [Answer] {
    var addresses = options.firstEndpoints
    var unseen: [Answer] = []
    if options.endpoints == nil {
        let members = try askAny(options, ["RAFT.NODE"], isGood: knowsLeader).elements
        let known = clientAddresses(of: members, options)
        if !known.isEmpty {
            addresses = known + (options.action == .snapshot ? [] : serversOfOtherClusters(than: members, options))
            unseen = members.filter { $0.field("client_address")?.plainText?.isEmpty == true }.map(neverSeen)
        }
    }
    let answers = Inquiry.askAll(addresses, words, options, timeoutSeconds: timeoutSeconds)
    let failures = answers.compactMap { if case .failure(let failure) = $0.result { failure } else { nil } }
    if failures.count == answers.count, let first = failures.first { throw first }
    return answers + unseen
}

private func clientAddresses(of members: [RESPReply], _ options: AdminOptions) -> [HostAddress] {
    members.compactMap { $0.field("client_address")?.plainText.flatMap(options.endpoint(advertised:)) }
}

/// The default ports with a server whose cluster has none of these members. `ClusterView` then reports them.
///
/// A port need not have a server. So the timeout is short, because a firewall may discard the request.
private func serversOfOtherClusters(than members: [RESPReply], _ options: AdminOptions) -> [HostAddress] {
    let known = Set(clientAddresses(of: members, options))
    let others = options.firstEndpoints.filter { !known.contains($0) }
    let answers = Inquiry.askAll(others, ["RAFT.NODE"], options, timeoutSeconds: 1)
    return zip(others, answers).compactMap { address, answer in
        // A server that waits to be added has no members.
        let theirs = answer.reply?.elements ?? []
        return !theirs.isEmpty && known.isDisjoint(with: clientAddresses(of: theirs, options)) ? address : nil
    }
}

private func knowsLeader(_ members: RESPReply) -> Bool {
    members.elements.contains { $0.field("leader") == .boolean(true) }
}

/// A placeholder answer for a member that has never started, so that no other server knows its client port.
private func neverSeen(_ member: RESPReply) -> Answer {
    Answer(
        endpoint: "server \(member.field("id")?.plainText ?? "?")",
        result: .failure(CommandFailure(code: .unavailable, message: "no other server has contacted it yet"))
    )
}

// MARK: - Orders

/// Repeats a change while learners catch up, for up to a minute, since a server may first need a snapshot.
private func insist(_ words: [String], _ options: AdminOptions, _ write: (String) -> Void) throws(CommandFailure)
    -> ExitCode
{
    let catchUpTimeout = Duration.seconds(options.timeouts.allSeconds ?? 60)
    let start = ContinuousClock.now
    var hasSaidSo = false
    while true {
        do throws(CommandFailure) { return try order(words, options, write) } catch {
            guard error.cause as? AdminRefusal == .notCaughtUp, ContinuousClock.now - start < catchUpTimeout else {
                throw error
            }
        }
        if !hasSaidSo { StandardStreams.writeError("waiting for the learner to catch up\n") }
        hasSaidSo = true
        Thread.sleep(forTimeInterval: 0.2)
    }
}

private func order(_ words: [String], _ options: AdminOptions, _ write: (String) -> Void) throws(CommandFailure)
    -> ExitCode
{
    try requirePeerPorts(in: words, options)
    let reply = try command(options, words)
    guard case .failure(let error) = reply, !isAlreadyDone(words, AdminRefusal(reply: reply), options) else {
        if options.json {
            var line = JSONLine()
            line.add("done", true)
            write(line.text + "\n")
        } else {
            write("done\n")
        }
        return .success
    }
    let message = "\(error.code) \(error.message)".printable
    throw CommandFailure(code: .errorReply, message: message, cause: AdminRefusal(reply: reply))
}

/// Whether a refusal means that the requested state exists. Of several steps, the others would still be missing.
private func isAlreadyDone(_ words: [String], _ refusal: AdminRefusal?, _ options: AdminOptions) -> Bool {
    switch (refusal, AdminCommand(words: words)?.onlyStep) {
    case (.alreadyLeader?, _), (.alreadyVoter?, .promote?): return true
    case (.alreadyLearner?, .demote(let id)?):
        // A learner that awaits its promotion would still become a voter.
        let members = (try? askAny(options, ["RAFT.NODE"], isGood: knowsLeader))?.elements ?? []
        let member = members.first { $0.field("id")?.plainText == "\(id.rawValue)" }
        return member?.field("to_be_promoted") == .boolean(false)
    default: return false
    }
}

private func takeSnapshots(_ options: AdminOptions, _ write: (String) -> Void) throws(CommandFailure) -> ExitCode {
    let rows = try askAll(options, ["RAFT.SNAPSHOT"], timeoutSeconds: snapshotSeconds).map { answer in
        [answer.endpoint, answer.fault == nil ? "done" : "failed", answer.fault ?? ""]
    }
    write(AdminTable(["endpoint", "snapshot", "errors"], rows).output(json: options.json))
    return rows.allSatisfy { $0[1] == "done" } ? .success : .errorReply
}

// MARK: - Questions

func showStatus(_ options: AdminOptions, _ write: (String) -> Void) throws(CommandFailure) -> ExitCode {
    let answers = try askAll(options, ["RAFT.INFO"])
    let strangers = ClusterView.errors(among: answers, options, timeoutSeconds: questionSeconds)
    let encryptions = answers.compactMap { $0.reply.map(encryptionCells)?.first }
    let showsEncryption = options.json || encryptions.contains { $0 != "off" }
    let showsCatchUp = options.json || answers.contains { $0.reply.map(catchUpCell)?.isEmpty == false }
    let lastEntry = ["last term", "last index"]
    let columns =
        ["endpoint", "id", "version", "size", "leader", "learner", "term", "index", "applied"]
        + (showsEncryption ? ["encryption", "encrypted to"] : []) + lastEntry
        + (showsCatchUp ? ["catching up"] : []) + ["errors"]
    let rows = answers.map { answer in
        guard let info = answer.reply else {
            return [answer.endpoint] + Array(repeating: "", count: columns.count - 2) + [answer.fault ?? ""]
        }
        func text(_ name: String) -> String { info.field(name)?.plainText ?? "" }
        let cells = [
            answer.endpoint, text("node_id"), text("version"), text("log_size"),
            "\(text("role") == "leader")", "\(text("standing") == "learner")",
            text("term"), text("commit_index"), text("applied_index"),
        ]
        return cells + (showsEncryption ? encryptionCells(of: info) : []) + [text("last_term"), text("last_index")]
            + (showsCatchUp ? [catchUpCell(of: info)] : [])
            + [joined(errors(in: info), strangers[answer.endpoint])]
    }
    write(AdminTable(columns, rows).output(json: options.json))
    return rows.allSatisfy { $0.last == "" } ? .success : .errorReply
}

/// A server's setting, and the servers with which it encrypts.
private func encryptionCells(of info: RESPReply) -> [String] {
    let peers = (info.field("encrypted_to")?.elements ?? []).compactMap(\.plainText)
    return [info.field("encryption")?.plainText ?? "off", peers.isEmpty ? "none" : peers.joined(separator: ",")]
}

/// Empty for a server that is up to date.
private func catchUpCell(of info: RESPReply) -> String { info.field("catching_up")?.plainText ?? "" }

private func errors(in info: RESPReply) -> String {
    (info.field("errors")?.elements ?? []).compactMap(\.plainText).joined(separator: "; ")
}

private func joined(_ errors: String?...) -> String {
    errors.compactMap(\.self).filter { !$0.isEmpty }.joined(separator: "; ")
}

private func showBackup(_ path: String, _ options: AdminOptions, _ write: (String) -> Void) throws(CommandFailure)
    -> ExitCode
{
    let info = try openBackup(path).info
    let row = [path, "\(info.sizeBytes)", "\(info.position.index.rawValue)", "\(info.position.term.rawValue)"]
    write(AdminTable(["file", "bytes", "index", "term"], [row]).output(json: options.json))
    return .success
}

private func showMembers(_ options: AdminOptions, _ write: (String) -> Void) throws(CommandFailure) -> ExitCode {
    let reply = try askAny(options, ["RAFT.NODE"], isGood: knowsLeader)
    if case .failure(let error) = reply {
        throw CommandFailure(code: .errorReply, message: "\(error.code) \(error.message)".printable)
    }
    let names = ["id", "standing", "leader", "address", "client_address", "incarnation"]
    let rows = reply.elements.map { member in names.map { member.field($0)?.plainText ?? "" } }
    write(
        AdminTable(["id", "standing", "leader", "peer address", "client address", "incarnation"], rows).output(
            json: options.json
        )
    )
    return .success
}

/// A server is healthy if it answers, its own check finds no problem, and it is in the same cluster as the others.
private func showHealth(_ options: AdminOptions, _ write: (String) -> Void) throws(CommandFailure) -> ExitCode {
    let answers = try askAll(options, ["RAFT.HEALTH"])
    let strangers = ClusterView.errors(among: answers, options, timeoutSeconds: questionSeconds)
    let replies = answers.compactMap(\.reply)
    let rows = answers.map { answer in
        let own = answer.fault ?? answer.reply.map { healthErrors(in: $0, among: replies) }
        let fault = joined(own, strangers[answer.endpoint])
        return [answer.endpoint, "\(fault.isEmpty)", fault]
    }
    write(AdminTable(["endpoint", "health", "errors"], rows).output(json: options.json))
    return rows.allSatisfy { $0[1] == "true" } ? .success : .errorReply
}

/// A server's errors, and its missing links to servers that run. Two followers need their link when the leader stops.
func healthErrors(in info: RESPReply, among replies: [RESPReply]) -> String {
    let running = replies.compactMap { $0.field("node_id")?.number }
    let unlinked = (info.field("unlinked")?.elements ?? []).compactMap(\.number).filter(running.contains)
    let links = unlinked.map { "no link to server \($0), which is running: see the logs of both" }
    return ([errors(in: info)].filter { !$0.isEmpty } + links).joined(separator: "; ")
}

/// States can only be compared at the same index. While clients write, this takes several attempts.
private func showHashes(_ options: AdminOptions, _ write: (String) -> Void) throws(CommandFailure) -> ExitCode {
    let tries = 50
    var answers = try askAll(options, ["RAFT.HASH"], timeoutSeconds: orderSeconds)
    let running = answers.filter { $0.reply != nil }.compactMap { try? HostAddress($0.endpoint) }
    let infos = Inquiry.askAll(running, ["RAFT.INFO"], options, timeoutSeconds: orderSeconds)
    let strangers = ClusterView.errors(among: infos, options, timeoutSeconds: orderSeconds)
    for place in answers.indices {
        guard let error = strangers[answers[place].endpoint] else { continue }
        answers[place].result = .failure(CommandFailure(code: .errorReply, message: error))
    }
    for _ in 1..<tries where Set(answers.compactMap { $0.reply?.field("index") }).count > 1 {
        let places = answers.indices.filter { answers[$0].reply != nil }
        let addresses = places.compactMap { try? HostAddress(answers[$0].endpoint) }
        guard addresses.count == places.count else { break }
        let again = Inquiry.askAll(addresses, ["RAFT.HASH"], options, timeoutSeconds: orderSeconds)
        for (place, answer) in zip(places, again) { answers[place] = answer }
    }
    let rows = answers.map { answer in
        let names = ["index", "term", "hash"]
        return [answer.endpoint] + names.map { answer.reply?.field($0)?.plainText ?? "" } + [answer.fault ?? ""]
    }
    write(AdminTable(["endpoint", "index", "term", "hash", "errors"], rows).output(json: options.json))
    var hashes: [String: Set<String>] = [:]
    for row in rows where !row[1].isEmpty { hashes[row[1], default: []].insert(row[3]) }
    if hashes.values.contains(where: { $0.count > 1 }) {
        throw CommandFailure(code: .errorReply, message: "the servers have different states at the same index")
    }
    if hashes.count > 1 {
        throw CommandFailure(
            code: .errorReply,
            message: "the servers are at different indexes: try again while clients write less"
        )
    }
    return answers.allSatisfy { $0.fault == nil } ? .success : .errorReply
}
