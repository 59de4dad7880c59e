import Conclave
import ConclaveTestSupport

/// A small program that follows from a seed. Its callers run side by side. Then one actor gets a backlog, and the
/// system is shut down.
struct Program: Sendable {
    struct Member {
        enum Kind: CaseIterable { case synchronous, awaiting, holding, open, agent, keyed, pool }

        let kind: Kind
        var options = SpawnOptions(shutdown: .infinite)
        /// The members that `started` links to.
        var links: [Int] = []

        var canLink: Bool { [.synchronous, .awaiting, .holding, .open].contains(kind) }
        var limit: (capacity: Int, overflow: Mailbox.Overflow)? {
            if case .bounded(let capacity, let overflow) = options.mailbox { (capacity, overflow) } else { nil }
        }
    }

    struct Caller {
        enum Kind: CaseIterable { case task, swiftActor, handler, awaitingHandler, thread, mainActor }

        let kind: Kind
        var steps: [Step]
        /// Those of a caller that can await.
        var scopes: [Scope] = []
    }

    struct Step {
        let member: Int
        let way: Way
        let work: Work
        var key = 0
        /// Those of the receiver. If it cannot await, only `isolatedDeinit` applies.
        var scopes: [Scope] = []
        /// The member gets a flood of system mail first.
        var floods = false

        var isFault: Bool { work == .fail || Way.stops.contains(way) }
    }

    enum Way {
        case send, offer, sendWhenRoom, ask, askBriefly, stop, kill

        static let messages: [Way] = [.send, .send, .offer, .sendWhenRoom, .ask, .ask, .askBriefly]
        static let stops: [Way] = [.stop, .stop, .kill]
    }

    /// What the receiver does. If it cannot await, it holds its mailbox or blocks instead.
    enum Work { case nothing, callSwiftActor, useChildTask, callMainActor, fail, waitAtGate }

    let seed: UInt64
    let isSimulated: Bool
    let carriesValues: Bool
    let strategy: SupervisionStrategy
    let backlog: (member: Int, count: Int)
    var members: [Member]
    var callers: [Caller] = []
    /// Nil in a simulation, where no thread can block.
    var hungChild: HungChild?

    /// - Parameter isSimulated: leaves out threads and the main actor, which a simulation cannot run.
    init(seed: UInt64, isSimulated: Bool) {
        var random = TestRandom(seed: seed)
        self.seed = seed
        self.isSimulated = isSimulated
        carriesValues = random.pick([false, true])
        strategy = random.pick([.oneForOne, .oneForOne, .oneForOne, .oneForAll, .restForOne])
        members = (0...random.below(3)).map { _ in Self.makeMember(&random) }
        backlog = (random.below(members.count), 1 + random.below(12))
        if strategy == .oneForOne { addLinks(&random) }
        for _ in 0...random.below(4) { callers.append(makeCaller(&random)) }
        for _ in 0..<random.pick([0, 1, 1, 3]) {
            let way = random.pick(Way.stops + [.send, .send, .ask])
            let work: Work = Way.stops.contains(way) ? .nothing : .fail
            let fault = Step(member: random.below(members.count), way: way, work: work)
            let caller = random.below(callers.count)
            callers[caller].steps.insert(fault, at: random.below(callers[caller].steps.count + 1))
        }
        for index in members.indices where random.below(3) == 0 {
            members[index].options.backoff = RestartBackoff(.microseconds(200), upTo: .milliseconds(1))
            members[index].options.restartsWithoutLimit = true
        }
        if !isSimulated, random.below(4) == 0 { hungChild = HungChild(&random) }
        if random.below(3) == 0 { addFloods(&random) }
    }

    private static func makeMember(_ random: inout TestRandom) -> Member {
        var member = Member(kind: random.pick(Member.Kind.allCases))
        member.options.restart = random.pick([.permanent, .permanent, .transient, .temporary])
        member.options.onRestart = random.pick([.keepMailbox, .keepMailbox, .discardMailbox])
        member.options.onStop = random.pick([.cancelHandler, .finishHandler, .finishHandler])
        member.options.runsOn = random.pick([.workers, .workers, .workers, .ownThread])
        member.options.borrowsTaskThreads = random.below(4) == 0
        let overflow: Mailbox.Overflow = random.pick([.rejectNewest, .dropNewest, .dropOldest, .suspendSender, .fail])
        if random.below(2) == 0 { member.options.mailbox = .bounded(1 + random.below(6), overflow: overflow) }
        return member
    }

    /// Only to permanent members, because a link to an ended actor would fail each start.
    private mutating func addLinks(_ random: inout TestRandom) {
        for new in members.indices where members[new].canLink {
            for old in 0..<new where members[old].canLink && random.below(3) > 0 {
                members[old].options.restart = .permanent
                members[new].links.append(old)
                if members[new].options.restart == .permanent, random.below(2) == 0 { members[old].links.append(new) }
            }
        }
    }

    private mutating func addFloods(_ random: inout TestRandom) {
        for caller in callers.indices {
            for step in callers[caller].steps.indices { callers[caller].steps[step].floods = random.below(4) == 0 }
        }
    }

    private func makeCaller(_ random: inout TestRandom) -> Caller {
        let works: [Work] = [.nothing, .nothing, .callSwiftActor, .useChildTask, .callMainActor]
        let steps = (0...random.below(10)).map { _ in
            let work = random.pick(works.dropLast(isSimulated ? 1 : 0))
            let member = random.below(members.count)
            let way = random.pick(Way.messages)
            return Step(member: member, way: way, work: work, key: random.below(2), scopes: Scope.nest(&random))
        }
        let kind = random.pick(Caller.Kind.allCases.dropLast(isSimulated ? 2 : 0))
        let hasScopes = kind == .task || kind == .awaitingHandler
        return Caller(kind: kind, steps: steps, scopes: hasScopes ? Scope.nest(&random) : [])
    }
}

// MARK: - What the rules of supervision predict

extension Program {
    enum Fate { case continues, restarts, ends }

    var faults: [Step] { callers.flatMap(\.steps).filter(\.isFault) }

    /// Whether `fates` knows all that can end an incarnation.
    var isPredictable: Bool { faults.count <= 1 && !members.contains { $0.limit?.overflow == .fail } }

    /// Whether the shutdown lets the member receive the mail that waits.
    func finishesMail(of index: Int) -> Bool {
        let member = members[index]
        return member.kind == .pool || member.options.onStop == .finishHandler
    }

    /// What one fault does to each member.
    func fates(after fault: Step?) -> [Fate] {
        var fates = members.map { _ in Fate.continues }
        guard let fault else { return fates }
        switch (members[fault.member].kind, fault.work) {
        case (.pool, .fail), (.keyed, .fail): return fates
        case (.agent, .fail) where members[fault.member].options.restart == .temporary: return fates
        case (.pool, .nothing), (.agent, .nothing):
            fates[fault.member] = .ends
            return fates
        default: break
        }
        let isFailure = fault.work == .fail || fault.way == .kill
        var next = [fault.member]
        while let ended = next.popLast() {
            let restart = members[ended].options.restart
            fates[ended] = restart == .permanent || (restart == .transient && isFailure) ? .restarts : .ends
            let linked = members.indices.filter { members[$0].links.contains(ended) } + members[ended].links
            next += linked.filter { fates[$0] == .continues }
        }
        guard strategy != .oneForOne, fates[fault.member] == .restarts else { return fates }
        for index in (strategy == .oneForAll ? 0 : fault.member)..<members.count where members[index].kind != .pool {
            fates[index] = members[index].options.restart == .temporary ? .ends : .restarts
        }
        return fates
    }
}

extension Program: CustomStringConvertible {
    var description: String {
        var lines = ["program \(seed): \(strategy)\(carriesValues ? ", carried values" : "")"]
        for (index, member) in members.enumerated() {
            let options = member.options
            var facts: [Any] = [options.restart, options.onRestart, options.onStop, options.runsOn]
            if let limit = member.limit { facts.append("mailbox \(limit.capacity) \(limit.overflow)") }
            if options.backoff != nil { facts.append("backoff") }
            if options.borrowsTaskThreads == true { facts.append("borrowsTaskThreads") }
            for link in member.links { facts.append("links to m\(link)") }
            lines.append("m\(index) = \(member.kind): \(facts.map { "\($0)" }.joined(separator: ", "))")
        }
        for (index, caller) in callers.enumerated() {
            let steps = caller.steps.map { step in
                let key = members[step.member].kind == .keyed ? "[\(step.key)]" : ""
                let work = step.work == .nothing ? "" : "\(step.work)"
                let flood = step.floods ? ".flood()" : ""
                return "m\(step.member)\(flood)\(key).\(step.way)(\(work)\(Scope.describe(step.scopes)))"
            }
            lines.append(
                "caller \(index), \(caller.kind)\(Scope.describe(caller.scopes)): \(steps.joined(separator: " "))"
            )
        }
        if let hungChild { lines.append("\(hungChild)") }
        lines.append("\(backlog.count) messages wait for m\(backlog.member)")
        return lines.joined(separator: "\n    ")
    }
}

extension TestRandom {
    mutating func pick<Value>(_ values: [Value]) -> Value { values[below(values.count)] }
}
