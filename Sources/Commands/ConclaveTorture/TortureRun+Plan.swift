import ConclaveFaultLanguage
import ConclaveHarness
import ConclaveProgram
import RaftCore

extension TortureRun {
    func follow(_ plan: TorturePlan, _ clients: TortureClients) throws {
        for episode in plan.episodes {
            try wait(until: episode.start, clients)
            if interrupts.first.isUp { break }
            let victims = try inject(episode.faults, as: episode.kind, clients)
            if case .thinLinks(_, let rate) = episode.faults[0] {
                // The value fills a link for 0.8 s, which is longer than an election timeout.
                member(victims[0]).ask(["SET", "bulk", String(repeating: "x", count: rate * 100)])
            }
            try wait(until: clients.now + episode.duration, clients)
            // The next fault must not hide an outage.
            try recover(clients)
        }
    }

    /// Follows a written plan, whose faults may overlap. What it leaves broken is repaired at the end of the run.
    func follow(_ plan: [PlanLine], _ clients: TortureClients) throws {
        for line in plan {
            try wait(until: line.time, clients)
            skipReason = interrupts.first.isUp ? "the run was interrupted" : nil
            if skipReason == nil { try inject([line.fault], as: TortureKind(line.fault), clients) }
            if let skipReason {
                skipped.append("'\(Int(line.time / .milliseconds(1))) ms \(line.fault.unambiguousText)': \(skipReason)")
            }
        }
        try wait(until: end, clients)
        try recover(clients)
    }

    /// Why a run has not tested what it was asked to. Nil if it has.
    static func shortfall(of written: [PlanLine]?, skipped: [String], isInterrupted: Bool) -> Finding? {
        if isInterrupted { return Finding(.undecided, "the run was interrupted") }
        if !skipped.isEmpty { return Finding(.undecided, "not all of the plan took place; correct the lines below") }
        guard let written, written.allSatisfy(\.fault.isHarmless) else { return nil }
        return Finding(.undecided, "the plan has no fault. For a run without faults, pass --faults none")
    }

    func wait(until time: Duration, _ clients: TortureClients) throws {
        while true {
            if isIntact, wrongClock == nil, replacements.isEmpty { clients.faultEnded() }
            guard clients.now < time, !interrupts.first.isUp else { return }
            try poll()
            try continueReplacement()
        }
    }

    /// Whether no fault of a link or of a process is active.
    var isIntact: Bool { proxy.isHealthy && members.allSatisfy(\.process.isServing) }

    /// Like `require`, for a condition that a plan's earlier faults can prevent. That is no failure of the cluster.
    func requireForPlan(_ what: String, _ condition: () -> Bool) throws {
        do { try require(what, condition) } catch let finding as Finding where finding.verdict == .unavailable {
            throw isIntact
                ? finding : Finding(.undecided, "the plan needs \(what), but its earlier faults prevent that")
        }
    }

    /// Returns the servers of the first fault.
    @discardableResult
    private func inject(_ faults: [Fault], as kind: TortureKind?, _ clients: TortureClients) throws -> [NodeID] {
        var leader: NodeID?
        if faults.contains(where: \.aimsAtLeader) {
            try requireForPlan("a leader") {
                leader = currentLeader
                return leader != nil
            }
        }
        if let kind { clients.faultBegan(kind) }
        try apply(faults, leader: leader)
        return faults[0].servers(among: members.ids, leader: leader)
    }

    /// Ends all faults, and waits until the cluster works.
    private func recover(_ clients: TortureClients) throws {
        if !isIntact { try apply([.repair], leader: nil) }
        try finishReplacements()
        if let index = members.firstIndex(where: { $0 === wrongClock?.server }) {
            try apply([.wrongClock(NodeID(UInt64(index + 1)), seconds: 0)], leader: nil)
        }
        clients.faultEnded()
        try awaitHealth()
        let healthy = clients.now
        try require("a client's write to succeed") { availability.lastWrite > healthy }
        clients.recovered()
    }
}
