import ConclaveClusterState

extension ObservedTurn {
    init(_ turn: HeldTurn, of actor: ActorKey, from source: TurnInput, state: Any?) {
        kind = actor.kind.text
        key = actor.key.text
        input = turn.input(of: actor)
        if case .item(let item) = source {
            origin = item.timer != nil ? .timer : item.job != nil ? .job : .send
        } else {
            origin = .caller
        }
        effects = turn.steps.compactMap(\.observed) + turn.notices.map { .notice(recipient: $0.recipient) }
        newState = turn.steps.contains(where: \.changesState) ? state : nil
        switch turn.outcome {
        case .thrown(let error)?: failure = error.description
        case .failed(let error)?: failure = error.description
        case .done?, .moved?, nil: failure = nil
        }
    }
}

extension HeldTurn {
    /// See `ObservedTurn.input`.
    func input(of actor: ActorKey) -> String {
        call.map { "\($0.origin.process) \($0.number)" } ?? "\(actor) \(item?.id ?? 0)"
    }
}

extension CommitStep {
    fileprivate var observed: ObservedTurn.Effect? {
        switch self {
        case .send(let receiver, _): .send(kind: receiver.kind.text, key: receiver.key.text)
        case .startTimer(let name, _, _, _): .startTimer(name.text)
        case .cancelTimer(let name): .cancelTimer(name.text)
        case .startJob(let job): .startJob(kind: KindName(job.id.kind).name, key: job.id.key.text)
        case .cancelJob(let id): .cancelJob(kind: KindName(id.kind).name, key: id.key.text)
        case .delete: .delete
        case .setAside: .setAside
        case .save, .consume, .moveTimer, .remember, .postpone, .flag, .attempt, .mayWait, .cancelOwnJobs, .trace,
            .recordError:
            nil
        }
    }
}
