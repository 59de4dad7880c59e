import Conclave
import ConclavePlatform
import ConclaveRaft

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif
#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

/// How much memory this process may use before the system kills it.
package struct AvailableMemory: Equatable {
    var machineBytes: Int
    /// The lowest limit from the process's control groups (containers, services) and `ulimit`. Nil without a limit.
    var limitBytes: Int?

    package static var current: AvailableMemory {
        let machine = Int(clamping: ProcessInfo.processInfo.physicalMemory)
        var limits = resourceLimits
        if let limit = ControlGroups.current.memoryLimitBytes(read: systemFileText) { limits.append(limit) }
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

    /// Uses one heap per worker, or only one when memory is scarce. Call this before threads start.
    ///
    /// By default, each thread gets its own heap and cannot reuse the free blocks of the others. Workers change threads
    /// over time, so each heap grows to the size of the log. That doubled a server's memory in `Scripts/mixed-load`.
    package static func limitHeaps(workers: Int, limitBytes: Int) {
        #if os(Linux)
            conclave_limit_heaps(limitBytes < 2 << 30 ? 1 : Int32(clamping: workers))
        #endif
    }

    /// What is left of `ulimit -v` and `ulimit -d`.
    private static var resourceLimits: [Int] {
        #if canImport(Glibc)
            // The fields are numbers of pages: total, resident, shared, code, unused, data.
            let pages = systemFileText("/proc/self/statm").split { $0 == " " || $0 == "\n" }.compactMap { Int($0) }
            guard pages.count > 5 else { return [] }
            let pageSize = sysconf(Int32(_SC_PAGESIZE))
            return [(RLIMIT_AS, pages[0]), (RLIMIT_DATA, pages[5])].compactMap { resource, taken in
                var limit = rlimit()
                guard getrlimit(Int32(resource.rawValue), &limit) == 0, limit.rlim_cur != .max else { return nil }
                return max(0, Int(clamping: limit.rlim_cur) - taken * pageSize)
            }
        #else
            return []
        #endif
    }
}
