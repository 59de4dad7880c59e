import RaftCore

/// The health checks in progress on one server. A pure value.
///
/// A check passes when the leader and a majority have confirmed a read, this server has synced and applied the log up
/// to that read's index, the log writer has found its files, and the applier has handled a read. A leader must also
/// commit the entries that it had.
struct HealthChecks<Client> {
    private enum Question { case unasked, asked, answered }

    private struct Check {
        let id: ReadID
        let client: Client
        /// In nanoseconds.
        let deadline: UInt64
        /// A leader's last entry at the start of the check. Zero on other servers.
        let ownLast: LogIndex
        var readIndex: LogIndex?
        var hasReadFailed = false
        var files = Question.unasked
        var machine = Question.unasked
        var missing: String?
    }

    /// Maximum checks in progress. Further checks fail.
    static var bound: Int { 1024 }
    /// How long a check may take. The admin commands wait 3 s for an answer.
    static var timeoutNanoseconds: UInt64 { 2_000_000_000 }

    private var checks: [Check] = []
    /// The ids of queries count from 1 and never get this far.
    private var lastID: UInt64 = 1 << 63
    /// At most one question is open, so that checks cannot crowd out the log writer's work.
    private var isAskingForFiles = false
    private var isAskingMachine = false
    var isTimerSet = false

    var isEmpty: Bool { checks.isEmpty }

    /// Returns false if there are too many checks.
    mutating func begin(for client: Client, _ core: inout RaftCore, at now: UInt64) -> Bool {
        guard checks.count < Self.bound else { return false }
        lastID += 1
        let id = ReadID(lastID)
        let ownLast = core.role == .leader ? core.lastIndex : .zero
        checks.append(Check(id: id, client: client, deadline: now + Self.timeoutNanoseconds, ownLast: ownLast))
        core.read(id)
        return true
    }

    /// `index` is nil if the read has failed. Ignores the reads of queries.
    mutating func readEnded(_ id: ReadID, at index: LogIndex?) {
        guard let place = checks.firstIndex(where: { $0.id == id }) else { return }
        checks[place].readIndex = index
        checks[place].hasReadFailed = index == nil
    }

    /// Whether the caller must ask the log writer for its files now.
    mutating func asksForFiles() -> Bool {
        guard !isAskingForFiles else { return false }
        for place in checks.indices where checks[place].files == .unasked {
            checks[place].files = .asked
            isAskingForFiles = true
        }
        return isAskingForFiles
    }

    mutating func filesChecked(missing: String?) {
        isAskingForFiles = false
        for place in checks.indices where checks[place].files == .asked {
            checks[place].files = .answered
            checks[place].missing = missing
        }
    }

    /// Whether the caller must send the applier a read now.
    mutating func asksMachine() -> Bool {
        guard !isAskingMachine else { return false }
        for place in checks.indices where checks[place].machine == .unasked {
            checks[place].machine = .asked
            isAskingMachine = true
        }
        return isAskingMachine
    }

    mutating func machineAnswered() {
        isAskingMachine = false
        for place in checks.indices where checks[place].machine == .asked { checks[place].machine = .answered }
    }

    /// Removes and returns the checks that have passed, failed or timed out.
    mutating func takeEnded(_ core: RaftCore, at now: UInt64) -> [(client: Client, health: RaftHealth)] {
        var ended: [(client: Client, health: RaftHealth)] = []
        checks.removeAll { check in
            let problem = Self.problem(of: check, core)
            guard problem == nil || check.hasReadFailed || check.missing != nil || now >= check.deadline else {
                return false
            }
            ended.append((check.client, RaftHealth(problem.map { [$0] } ?? [])))
            return true
        }
        return ended
    }

    /// What the check still lacks.
    private static func problem(of check: Check, _ core: RaftCore) -> RaftHealth.Problem? {
        if let missing = check.missing { return .dataMissing(missing) }
        guard let readIndex = check.readIndex else {
            return core.role == .leader ? .noMajority : core.leader == nil ? .noLeader : .leaderUnreachable
        }
        guard check.files == .answered else { return .diskStalled }
        // A later leader may have truncated the log.
        let wanted = max(readIndex, min(check.ownLast, core.lastIndex))
        if core.role == .leader, core.commitIndex < wanted { return .noMajority }
        let reached = min(core.appliedIndex, core.persistedIndex)
        if reached < wanted { return .catchingUp(reached: reached, wanted: wanted) }
        return check.machine == .answered ? nil : .machineBusy
    }
}
