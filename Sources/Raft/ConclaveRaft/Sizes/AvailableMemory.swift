import Conclave
import ConclaveSystem

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// How much memory this process may use before the system kills it.
package struct AvailableMemory: Equatable {
    var machineBytes: Int
    /// The lowest limit from the process's control groups (containers, services) and `ulimit`. Nil without a limit.
    var limitBytes: Int?

    package static var current: AvailableMemory {
        let machine = Int(clamping: ProcessInfo.processInfo.physicalMemory)
        let groupLimit = ControlGroups.current.memoryLimitBytes(read: FileSystem.text)
        let limits = [groupLimit, CurrentProcess.remainingMemoryBytes].compactMap { $0 }
        // A limit above the machine's memory has no effect.
        return AvailableMemory(machineBytes: machine, limitBytes: limits.min().flatMap { $0 < machine ? $0 : nil })
    }

    /// One server's memory limit, with `servers` on this machine. `isLimitShared` means that they share one limit.
    package func share(ofServers servers: Int, isLimitShared: Bool) -> Int {
        // Leaves a quarter of the memory to other programs.
        var share = machineBytes / 4 * 3 / servers
        if let limitBytes { share = min(share, isLimitShared ? limitBytes / servers : limitBytes) }
        return max(share, MemoryLimit.minimumBytes)
    }

    /// The same for a server in a user's program, which needs one and a half times its limit, plus 256 MiB.
    package func shareInProgram(ofServers servers: Int) -> Int {
        let usableBytes = min(machineBytes / servers, limitBytes ?? .max)
        return max((usableBytes - (256 << 20)) / 3 * 2, MemoryLimit.minimumBytes)
    }

    /// The number of servers assumed on a machine where one joins another.
    package static let serversAfterJoin = 4

    /// Uses one heap per worker, or only one when memory is scarce. Call this before threads start.
    ///
    /// By default, each thread gets its own heap and cannot reuse the free blocks of the others. Workers change threads
    /// over time, so each heap grows to the size of the log. That doubled a server's memory in `Scripts/mixed-load`.
    package static func limitHeaps(workers: Int, limitBytes: Int) {
        Allocator.limitHeaps(to: limitBytes < 2 << 30 ? 1 : workers)
    }
}
