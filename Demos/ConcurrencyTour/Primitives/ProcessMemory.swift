// The memory and the limits of this process.

import Foundation

/// This process's memory in bytes: reserved address space, touched pages and, on Linux, page tables.
func processMemory() -> [Int] {
    #if os(Linux)
        let pages = text("/proc/self/statm").split(separator: " ").prefix(2).compactMap { Int($0) }
        let pageTables = text("/proc/self/status").split(separator: "\n").first { $0.hasPrefix("VmPTE:") }
        let kilobytes = pageTables?.split(whereSeparator: \.isWhitespace).dropFirst().first.flatMap { Int($0) }
        return pages.map { $0 * Int(sysconf(Int32(_SC_PAGESIZE))) } + [(kilobytes ?? 0) * 1_024]
    #else
        var info = mach_task_basic_info()
        var size = mach_msg_type_number_t(MemoryLayout<mach_task_basic_info>.size / MemoryLayout<natural_t>.size)
        _ = withUnsafeMutablePointer(to: &info) { info in
            info.withMemoryRebound(to: integer_t.self, capacity: Int(size)) {
                task_info(mach_task_self_, task_flavor_t(MACH_TASK_BASIC_INFO), $0, &size)
            }
        }
        return [Int(info.virtual_size), Int(info.resident_size)]
    #endif
}

#if os(Linux)
    private func text(_ path: String) -> String { (try? String(contentsOfFile: path, encoding: .utf8)) ?? "" }
#endif

/// Raises the limit of open files to the maximum that the system permits. Returns the new limit.
func raiseFileLimit() -> Int {
    var limit = rlimit()
    #if canImport(Glibc)
        let files = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
    #else
        let files = RLIMIT_NOFILE
    #endif
    guard getrlimit(files, &limit) == 0 else { return 256 }
    #if canImport(Darwin)
        // macOS may refuse more than `OPEN_MAX`.
        limit.rlim_cur = max(limit.rlim_cur, min(limit.rlim_max, rlim_t(OPEN_MAX)))
    #else
        limit.rlim_cur = limit.rlim_max
    #endif
    _ = setrlimit(files, &limit)
    guard getrlimit(files, &limit) == 0 else { return 256 }
    return Int(clamping: limit.rlim_cur)
}
