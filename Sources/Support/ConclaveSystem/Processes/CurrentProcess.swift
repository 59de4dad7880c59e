import ConclavePlatform

#if os(Linux)
    import Glibc
#else
    import Darwin
    import MachO
#endif

package enum CurrentProcess {
    package static var id: Int32 { getpid() }

    package static var effectiveUser: UInt32 { geteuid() }

    package static func environmentVariable(_ name: String) -> String? { getenv(name).map { String(cString: $0) } }

    package static func end(code: Int32) -> Never { exit(code) }

    /// Does not call the handlers of `atEnd`.
    package static func endAtOnce(code: Int32) -> Never { _exit(code) }

    package static func atEnd(_ handler: @escaping @convention(c) () -> Void) { atexit(handler) }

    /// Writes to standard error without raising SIGPIPE. Discards what cannot be written. Only one thread at a time may
    /// call it.
    package static func writeErrorWithoutSignal(_ text: String) { conclave_write_error(text, text.utf8.count) }

    /// A path to the running program that stays valid if its file is replaced or deleted. Nil if the system has none.
    package static var stableExecutablePath: String? { Platform.usesLinuxFeatures ? "/proc/self/exe" : nil }

    package static var executablePath: String? {
        var path = [CChar](repeating: 0, count: 4096)
        #if os(Linux)
            guard readlink("/proc/self/exe", &path, path.count) > 0 else { return nil }
        #else
            var size = UInt32(path.count)
            guard _NSGetExecutablePath(&path, &size) == 0 else { return nil }
        #endif
        return path.withUnsafeBytes(String.init(zeroTerminated:))
    }
}

// MARK: - Limits

extension CurrentProcess {
    /// The processors available to the calling thread. Dispatch sizes Swift's task pool by the same count.
    package static var processorCount: Int {
        #if os(Linux)
            let allowed = Int(conclave_allowed_processors())
            if allowed > 0 { return allowed }
        #endif
        return max(1, sysconf(Int32(_SC_NPROCESSORS_ONLN)))
    }

    /// The soft limit of open files.
    package static var descriptorLimit: Int { Int(clamping: limits(of: openFiles).rlim_cur) }

    /// Raises `descriptorLimit` to `wanted`, or as far as the system allows.
    package static func raiseDescriptorLimit(to wanted: Int) {
        var limit = limits(of: openFiles)
        var candidates = [rlim_t(wanted), limit.rlim_max]
        #if !os(Linux)
            // macOS may refuse more than this, whatever the hard limit is.
            candidates.append(rlim_t(OPEN_MAX))
        #endif
        candidates.removeAll { $0 <= limit.rlim_cur || $0 > wanted }
        for candidate in candidates {
            limit.rlim_cur = candidate
            if setrlimit(openFiles, &limit) == 0 { return }
        }
    }

    /// What is left of `ulimit -v` and `ulimit -d`, whichever is less. Nil without a limit, and on macOS.
    package static var remainingMemoryBytes: Int? {
        #if os(Linux)
            // The fields are numbers of pages: total, resident, shared, code, unused, data.
            let fields = FileSystem.text(of: "/proc/self/statm").split(whereSeparator: \.isWhitespace)
            let pages = fields.compactMap { Int($0) }
            guard pages.count > 5 else { return nil }
            let pageSize = sysconf(Int32(_SC_PAGESIZE))
            return [(RLIMIT_AS, pages[0]), (RLIMIT_DATA, pages[5])].compactMap { resource, taken -> Int? in
                let limit = limits(of: Int32(resource.rawValue)).rlim_cur
                return limit == .max ? nil : max(0, Int(clamping: limit) - taken * pageSize)
            }.min()
        #else
            return nil
        #endif
    }

    /// `ulimit -u`, which on Linux limits the threads of a user's processes. Nil on macOS, where it counts no threads.
    package static var threadLimit: Int? {
        #if os(Linux)
            Int(clamping: limits(of: Int32(__RLIMIT_NPROC.rawValue)).rlim_cur)
        #else
            nil
        #endif
    }

    private static var openFiles: Int32 {
        #if os(Linux)
            Int32(RLIMIT_NOFILE.rawValue)
        #else
            RLIMIT_NOFILE
        #endif
    }

    /// Unlimited if the system does not tell.
    private static func limits(of resource: Int32) -> rlimit {
        var limit = rlimit(rlim_cur: .max, rlim_max: .max)
        getrlimit(resource, &limit)
        return limit
    }
}
