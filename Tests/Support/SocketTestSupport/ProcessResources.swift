// What this process uses. Tests that count it run in a process of their own.

import Foundation

#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

/// The open file descriptors of this process, except timers. Dispatch opens one of those when some code first waits for
/// a clock, for example the test runner's time limit, and keeps it.
package func openDescriptors() throws -> Int {
    #if os(Linux)
        let folder = "/proc/self/fd"
        return try FileManager.default.contentsOfDirectory(atPath: folder).count { name in
            let target = try? FileManager.default.destinationOfSymbolicLink(atPath: "\(folder)/\(name)")
            return target != "anon_inode:[timerfd]"
        }
    #else
        return try FileManager.default.contentsOfDirectory(atPath: "/dev/fd").count
    #endif
}

/// Whether at most `count` descriptors are open, now or within 45 seconds.
///
/// There is no event to wait for: a socket closes after its client has seen the end, and Dispatch closes what it keeps
/// for a cancelled source on its own thread. A leaked descriptor stays open.
package func descriptorsReturn(to count: Int) throws -> Bool {
    let deadline = ContinuousClock.now + .seconds(45)
    while try openDescriptors() > count {
        if ContinuousClock.now > deadline { return false }
        sched_yield()
    }
    return true
}

/// The resident memory of this process, in bytes.
package func residentBytes() -> Int {
    #if os(Linux)
        guard let text = try? String(contentsOfFile: "/proc/self/statm", encoding: .utf8) else { return 0 }
        return (Int(text.split(separator: " ")[1]) ?? 0) * sysconf(Int32(_SC_PAGESIZE))
    #else
        var information = mach_task_basic_info()
        var count = mach_msg_type_number_t(MemoryLayout<mach_task_basic_info>.size / MemoryLayout<natural_t>.size)
        // SAFETY: the structure is made of whole natural_t, and `count` says how many fit.
        withUnsafeMutablePointer(to: &information) { pointer in
            pointer.withMemoryRebound(to: integer_t.self, capacity: Int(count)) {
                _ = task_info(mach_task_self_, task_flavor_t(MACH_TASK_BASIC_INFO), $0, &count)
            }
        }
        return Int(information.resident_size)
    #endif
}
