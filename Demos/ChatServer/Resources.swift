// The limits and the memory use of the process.

import Foundation

enum Resources {
    /// Raises the limit of open files to the maximum that the system permits. Returns the new limit.
    static func raiseFileLimit() -> Int {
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

    /// Bytes of memory in use. On systems other than Linux, the maximum so far.
    static var memoryBytes: Int {
        #if os(Linux)
            let fields = (try? String(contentsOfFile: "/proc/self/statm", encoding: .utf8))?.split(separator: " ") ?? []
            return (fields.count > 1 ? Int(fields[1]) ?? 0 : 0) * Int(sysconf(Int32(_SC_PAGESIZE)))
        #else
            var usage = rusage()
            getrusage(RUSAGE_SELF, &usage)
            return usage.ru_maxrss
        #endif
    }
}
