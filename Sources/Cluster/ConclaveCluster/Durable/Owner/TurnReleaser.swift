import Conclave
import ConclaveClusterState
import ConclaveRemote
import ConclaveText

/// Lets the output of committed turns leave the server, and counts the turns.
struct TurnReleaser {
    var counters: [ClusterName: WorkCounter] = [:]
    private let local: LocalServer
    private let durable: DurableOptions
    private let noticeSender: ActorRef<Notice>
    private var endedTurns = EndedTurns()
    /// For failed calls, by kind.
    private var warnings: [ClusterName: FailureWarnings] = [:]
    private var itemFailures: ItemFailureQuota

    init(_ local: LocalServer, _ durable: DurableOptions, noticeSender: ActorRef<Notice>) {
        self.local = local
        self.durable = durable
        self.noticeSender = noticeSender
        itemFailures = ItemFailureQuota(interval: local.times.warningInterval)
    }

    mutating func release(_ turns: [HeldTurn], of actor: ActorKey, to outboxes: inout Outboxes) {
        let counter = counters[actor.kind]
        for turn in turns {
            if let counter { count(turn, of: actor, in: counter) }
            durable.hooks?.observer?.turnIsCommitted(input: turn.input(of: actor))
            if let call = turn.call, let outcome = turn.outcome { outboxes.add(outcome, of: call) }
            publish(turn, of: actor)
        }
    }

    /// Adds the turns since the last call to the system's history.
    mutating func record() {
        guard !endedTurns.isEmpty else { return }
        let turns = exchange(&endedTurns, with: EndedTurns())
        local.system.recorder.add(turns.step(endingAt: local.now))
    }

    /// Also logs the failure of a caller's message. That of an inbox item has its own warning.
    private mutating func count(_ turn: HeldTurn, of actor: ActorKey, in counter: WorkCounter) {
        let failure: String?
        switch turn.outcome {
        case .done?: failure = nil
        case .thrown(let error)?: failure = error.description
        case .failed(let error)? where error.reason != .timeout && error.reason != .answerLost:
            failure = error.description
        // No turn has run.
        case .failed?, .moved?, nil: return
        }
        counter.add(hasFailed: failure != nil)
        endedTurns.add(beganAt: turn.beganAt, hasFailed: failure != nil)
        guard let failure, let call = turn.call else { return }
        // A declared error answers an ask. A send has no caller to take the error.
        // A packet does not say which of the two a call is, so an ask without a deadline counts as a send.
        if case .thrown(let error)? = turn.outcome, error.original != nil, call.expiresAt != Nanoseconds.max {
            local.log(.debug, about: actor, "has answered with an error: " + String(forLog: failure.shortened))
            return
        }
        let isRefusal = if case .failed(let error)? = turn.outcome { error.reason == .incompatible } else { false }
        let level = warnings[actor.kind, default: FailureWarnings()]
            .level(isRefusal: isRefusal, at: local.now, every: local.times.warningInterval)
        local.log(level, about: actor, "has failed a caller's message: " + String(forLog: failure.shortened))
    }

    private mutating func publish(_ turn: HeldTurn, of actor: ActorKey) {
        for var notice in turn.notices {
            notice.releasedAt = local.now
            noticeSender.send(notice)
        }
        for line in turn.lines { local.log(line, of: actor) }
        guard let warning = turn.warning else { return }
        let needsOperator = turn.steps.contains { step in
            switch step {
            case .setAside, .flag: true
            default: false
            }
        }
        let (level, note) = itemFailures.level(needsOperator ? .error : .warning, of: actor, at: local.now)
        local.log(level, about: actor, String(forLog: warning.shortened) + note)
    }
}

extension String {
    /// Escapes UTF-8 that may come from strangers, so that it is one line without control characters.
    init(forLog bytes: [UInt8]) {
        let quoted = String(decoding: bytes, as: UTF8.self).jsonQuoted
        // By bytes, because a combining character at the start forms one `Character` with the quote.
        self.init(decoding: quoted.utf8.dropFirst().dropLast(), as: UTF8.self)
    }
}

extension LocalServer {
    func log(
        _ level: LogLine.Level,
        about actor: ActorKey,
        _ text: String,
        file: StaticString = #fileID,
        line: Int = #line
    ) {
        let fields = ["kind": actor.kind.text, "key": actor.key.text]
        log(level, "the durable actor \(actor) \(text)", fields, file: file, line: line)
    }

    fileprivate func log(_ line: TurnLine, of actor: ActorKey) {
        let fields = ["node": "\(id)", "kind": actor.kind.text, "key": actor.key.text]
        system.logLines.publish(LogLine(line.level, "\(actor): \(String(forLog: line.text))", event: "turn", fields))
    }
}
