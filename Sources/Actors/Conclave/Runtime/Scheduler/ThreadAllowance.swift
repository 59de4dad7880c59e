internal import ConclaveSystem

/// How many threads the operating system allows this process: by `ulimit -u`, and by the limit of pids of its control
/// groups. A plain value.
struct ThreadAllowance {
    /// With at least this many threads, the limits have no effect.
    private static var plenty: Int { 2 * ThreadShares.mostThreads }
    private static var mostTraps: Int { 256 }
    /// Four workers, the main thread, and Dispatch's threads for timers, traps and tasks.
    private static var leastLivingThreads: Int { 10 }

    /// The threads that the process could still start when the limits were read.
    private let free: Int

    static let current = ThreadAllowance(
        userLimit: CurrentProcess.threadLimit,
        groupsLeave: ControlGroups.current.remainingThreads(read: FileSystem.text),
        read: FileSystem.text,
        processes: { (try? FileSystem.list("/proc")) ?? [] }
    )

    /// - Parameters:
    ///   - userLimit: `ulimit -u`.
    ///   - groupsLeave: how many more threads the control groups allow.
    ///   - read: returns the content of a file, or "" if it does not exist.
    ///   - processes: returns the names in `/proc`.
    init(userLimit: Int?, groupsLeave: Int?, read: (String) -> String, processes: () -> [String]) {
        // /proc/self describes the main thread. In `dispatchMain`, that thread does not follow a change of the user.
        let own = ProcessStatus(read("/proc/thread-self/status"))
        let limit = own.isExemptFromUserLimit(userMap: read("/proc/self/uid_map")) ? .max : userLimit ?? .max
        // The fourth field is "running/all". Usually all threads of the machine leave plenty, which saves the search.
        let machineThreads = read("/proc/loadavg").split(separator: " ").dropFirst(3).first?.split(separator: "/").last
        var used = 0
        if limit - (machineThreads.flatMap { Int($0) } ?? 0) < Self.plenty {
            used = own.threads
            for name in processes() where Int(name) != nil && name[...] != own.process {
                let status = ProcessStatus(read("/proc/\(name)/status"))
                if status.user == own.user { used += status.threads }
            }
        }
        free = min(limit - used, groupsLeave ?? .max)
    }

    /// How many living threads actors may use, after traps have stopped `lost` threads permanently.
    ///
    /// That is half of those left. The others are for the host, for timers, and for the idle threads that Dispatch
    /// keeps. If Dispatch cannot start a thread, it blocks the caller until it can.
    func forActors(afterLosing lost: Int) -> Int { min(ThreadShares.mostThreads, max(4, (free - lost) / 2)) }

    /// How many traps all systems together survive. After more, the process would hang for lack of threads.
    var forTraps: Int { min(Self.mostTraps, max(1, free - Self.leastLivingThreads)) }
}

/// The content of `/proc/PID/status`.
private struct ProcessStatus {
    private let lines: [Substring]

    init(_ text: String) { lines = text.split(separator: "\n") }

    /// The real user, for whom `ulimit -u` counts.
    var user: Substring? { firstValue(of: "Uid:") }

    var process: Substring? { firstValue(of: "Tgid:") }

    var threads: Int { firstValue(of: "Threads:").flatMap { Int($0) } ?? 0 }

    /// Linux exempts root and processes with CAP_SYS_ADMIN or CAP_SYS_RESOURCE, but not those of a user namespace.
    func isExemptFromUserLimit(userMap: String) -> Bool {
        let map = userMap.split(whereSeparator: \.isWhitespace)
        guard map.isEmpty || map == ["0", "0", "4294967295"] else { return false }
        let capabilities = firstValue(of: "CapEff:").flatMap { UInt64($0, radix: 16) } ?? 0
        let systemAdmin: UInt64 = 1 << 21
        let systemResource: UInt64 = 1 << 24
        return user == "0" || capabilities & (systemAdmin | systemResource) != 0
    }

    private func firstValue(of name: String) -> Substring? {
        lines.first { $0.hasPrefix(name) }?.split(whereSeparator: \.isWhitespace).dropFirst().first
    }
}
