import Conclave
import Foundation

/// What has happened in one run of a `Program`, and the promises that the run has broken.
final class ProgramRecord: ActorInstrument, @unchecked Sendable {
    // SAFETY: `lock` guards `facts`.

    /// A message of the program.
    final class Letter: Sendable {
        let record: ProgramRecord
        let id: LetterID
        let step: Program.Step

        init(_ record: ProgramRecord, _ id: LetterID, _ step: Program.Step) {
            self.record = record
            self.id = id
            self.step = step
            record.update { facts in
                facts.liveLetters += 1
                facts.members[step.member].sent += 1
            }
        }

        deinit { record.update { $0.liveLetters -= 1 } }
    }

    struct LetterID: Hashable {
        let caller: Int
        let step: Int
    }

    struct Member {
        var sent = 0
        var received: [(id: LetterID, key: Int)] = []
        var deadLetters = 0
        /// Letters that their sender has got back.
        var returned = 0
        /// Asks that have timed out, and so have left the line if they were waiting for room.
        var withdrawable = 0
        var restarts = 0
        var hasEnded = false
        var wasAbandoned = false
    }

    struct Facts {
        var members: [Member]
        var liveLetters = 0
        var openAsks = 0
        /// An ask may time out before it makes its request.
        var requested: Set<LetterID> = []
        /// By the actor's path.
        var abandonments: [String: Int] = [:]
        var hasThrown = false
        var isShuttingDown = false
        var complaints: [String] = []
    }

    /// Only a hang takes this long.
    static let patience = Duration.seconds(45)
    static let carried = TaskLocal<LetterID?>(wrappedValue: nil)

    let program: Program
    private let lock = NSLock()
    private var facts: Facts

    init(_ program: Program) {
        self.program = program
        facts = Facts(members: program.members.map { _ in Member() })
    }

    var carriedValues: [CarriedValue] { [CarriedValue(Self.carried)] }

    subscript(member: Int) -> Member { update { $0.members[member] } }

    func abandonments(of path: String) -> Int { update { $0.abandonments[path] ?? 0 } }

    func update<Result>(_ body: (inout Facts) -> Result) -> Result { lock.withLock { body(&facts) } }

    func check(_ holds: Bool, _ complaint: @autoclosure () -> String) {
        if holds { return }
        let text = complaint()
        update { $0.complaints.append(text) }
    }

    func note(_ event: SystemEvent) {
        func change(_ path: String, includesChildren: Bool = false, _ body: (inout Member) -> Void) {
            let names = path.split(separator: "/").suffix(includesChildren ? 2 : 1)
            guard let member = program.members.indices.first(where: { names.contains("m\($0)") }) else { return }
            update { body(&$0.members[member]) }
        }
        switch event {
        case .deadLetter(let letter):
            change(letter.recipient, includesChildren: true) { $0.deadLetters += 1 }
            // No caller is ever killed.
            if case .senderAbandoned = letter.reason, let sender = letter.sender {
                let isInternal = letter.recipient.hasPrefix(sender + "/") || letter.recipient == "/gate"
                check(isInternal, "lost send: \(letter)")
            }
        case .actorRestarted(let path, _): change(path) { $0.restarts += 1 }
        case .actorStopped(let path, _): change(path) { $0.hasEnded = true }
        case .handlerOverdue(let handler):
            change(handler.actor, includesChildren: true) { $0.wasAbandoned = true }
            if handler.isAbandoned { update { $0.abandonments[handler.actor, default: 0] += 1 } }
        case .restartIntensityExceeded: check(false, "restarts: \(event)")
        default: break
        }
    }

    /// The first thing that each receiver does.
    func receive(_ letter: Letter) throws {
        let key = program.members[letter.step.member].kind == .keyed ? letter.step.key : 0
        update { $0.members[letter.step.member].received.append((letter.id, key)) }
        checkCarriedValue(letter)
        guard letter.step.work == .fail else { return }
        update { $0.hasThrown = true }
        throw Planned()
    }

    func checkCarriedValue(_ letter: Letter) {
        let found = Self.carried.get()
        check(!program.carriesValues || found == letter.id, "carried value: \(letter.id) has \(found as Any)")
    }

    func endAsk(_ letter: Letter, _ result: Result<LetterID, any Error>) {
        defer { update { $0.openAsks -= 1 } }
        let isReceived = self[letter.step.member].received.contains { $0.id == letter.id }
        switch result {
        case .success(let id): check(id == letter.id && isReceived, "reply: \(letter.id) has got \(id)")
        case .failure(let error):
            if !update({ $0.requested.contains(letter.id) }), letter.isAsk {
                update { $0.members[letter.step.member].returned += 1 }
            } else if case AskError.timeout = error {
                update { $0.members[letter.step.member].withdrawable += 1 }
            }
            check(isTrue(error, letter.step, isReceived: isReceived), "untrue reason: \(error), for \(letter.id)")
        }
    }

    func isTrue(_ error: any Error, _ step: Program.Step, isReceived: Bool = false) -> Bool {
        let member = program.members[step.member]
        let isKnown = program.isPredictable && !update { $0.isShuttingDown }
        let fate = isKnown ? program.fates(after: program.faults.first)[step.member] : nil
        let isFaulty = fate != .continues || program.faults.contains { $0.member == step.member }
        let mayEnd = member.kind == .keyed ? isFaulty : fate == nil || fate == .ends
        if let error = error as? AskError {
            switch error {
            case .timeout: return step.way == .askBriefly
            case .mailboxFull: return member.limit != nil && !isReceived
            case .noProcess: return mayEnd && !isReceived
            case .stopped(.killed): return isFaulty && program.faults.contains { $0.way == .kill }
            case .stopped: return mayEnd
            case .restarted: return isFaulty && member.options.restart != .temporary
            case .unanswered, .selfCall: return false
            }
        }
        if case PoolError.queueFull = error { return member.limit != nil && !isReceived }
        if case PoolError.draining = error { return mayEnd && !isReceived }
        if case PoolError.workerFailed = error { return step.work == .fail }
        if case AgentError.failed = error { return update { $0.hasThrown } }
        return error is SendError && isFaulty
    }

    /// Call this when all letters are gone.
    func checkDelivery() {
        for (index, member) in update({ $0.members }).enumerated() {
            let ids = member.received.map(\.id)
            check(Set(ids).count == ids.count, "received twice: m\(index) has \(ids)")
            // On real threads, an abandoned handler may make its entry after the next incarnation.
            if program.isSimulated || !member.wasAbandoned {
                for line in Dictionary(grouping: member.received, by: { [$0.id.caller, $0.key] }).values {
                    check(line.map(\.id.step) == line.map(\.id.step).sorted(), "order: m\(index) has \(line)")
                }
            }
            // Each job is an ask, whose error accounts for it.
            if program.members[index].kind == .pool { continue }
            let missing = member.sent - ids.count - member.deadLetters - member.returned
            let mayWithdraw = program.members[index].limit?.overflow == .suspendSender
            let allowed = 0...(mayWithdraw ? member.withdrawable : 0)
            check(allowed.contains(missing), "neither received nor dead letters: \(missing) for m\(index)")
        }
    }
}
