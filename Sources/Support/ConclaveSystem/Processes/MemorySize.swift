#if os(Linux)
    import Glibc
#else
    import Darwin
#endif

/// Sizes of physical memory. Each is nil if the system does not tell it.
package enum MemorySize {
    package static var machineBytes: Int? {
        let pages = sysconf(Int32(_SC_PHYS_PAGES))
        return pages > 0 ? pages * sysconf(Int32(_SC_PAGESIZE)) : nil
    }

    /// The resident memory of this process.
    package static var residentBytes: Int? {
        #if os(Linux)
            // The second field is the number of resident pages.
            let fields = FileSystem.text(of: "/proc/self/statm").split(separator: " ")
            return fields.dropFirst().first.flatMap { Int($0) }.map { $0 * sysconf(Int32(_SC_PAGESIZE)) }
        #elseif os(macOS)
            var usage = rusage_info_current()
            // SAFETY: the call fills a structure of this version, although its declaration names another type.
            let status = withUnsafeMutablePointer(to: &usage) {
                $0.withMemoryRebound(to: rusage_info_t?.self, capacity: 1) {
                    proc_pid_rusage(getpid(), RUSAGE_INFO_CURRENT, $0)
                }
            }
            // The resident size omits compressed pages, so it stops growing when memory gets scarce.
            return status == 0 ? Int(usage.ri_phys_footprint) : nil
        #else
            return nil
        #endif
    }
}
