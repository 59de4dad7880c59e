#if os(Linux)
    import Glibc
#else
    import Darwin
#endif

extension CurrentProcess {
    /// Starts a program. No signal is blocked or ignored in it, except as `inherited` says. It gets no descriptors
    /// other than `streams`.
    ///
    /// - Parameters:
    ///   - arguments: begins with the program's name.
    ///   - streams: the child's standard input, output and error.
    ///   - inherited: the child ignores these signals if this process does.
    ///   - variables: are added to this process's environment, or replace its values.
    ///   - group: the process group that the child joins. With 0, it leads a new one.
    /// - Returns: the child's pid.
    package static func spawn(
        _ program: String,
        arguments: [String],
        streams: [FileDescriptor],
        inheriting inherited: [ProcessSignal],
        variables: [String: String] = [:],
        group: Int32 = 0
    ) throws(Errno) -> Int32 {
        #if os(Linux)
            var files = posix_spawn_file_actions_t()
            var attributes = posix_spawnattr_t()
        #else
            var files: posix_spawn_file_actions_t?
            var attributes: posix_spawnattr_t?
        #endif
        posix_spawn_file_actions_init(&files)
        defer { posix_spawn_file_actions_destroy(&files) }
        for (standard, stream) in streams.enumerated() {
            posix_spawn_file_actions_adddup2(&files, stream.rawValue, Int32(standard))
        }
        posix_spawnattr_init(&attributes)
        defer { posix_spawnattr_destroy(&attributes) }
        var signals = sigset_t()
        sigemptyset(&signals)
        posix_spawnattr_setsigmask(&attributes, &signals)
        sigfillset(&signals)
        for signal in inherited { sigdelset(&signals, signal.rawValue) }
        posix_spawnattr_setsigdefault(&attributes, &signals)
        posix_spawnattr_setpgroup(&attributes, group)
        let common = POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSIGMASK
        #if os(Linux)
            let flags = common
            for number in otherDescriptors { posix_spawn_file_actions_addclose(&files, number) }
        #else
            let flags = common | POSIX_SPAWN_CLOEXEC_DEFAULT
        #endif
        posix_spawnattr_setflags(&attributes, Int16(flags))
        // SAFETY: the copies live until the call has returned.
        let words: [UnsafeMutablePointer<CChar>?] = arguments.map { strdup($0) } + [nil]
        let settings: [UnsafeMutablePointer<CChar>?] = environment(with: variables).map { strdup($0) } + [nil]
        defer { for word in words + settings { free(word) } }
        var pid: pid_t = 0
        let status = posix_spawn(&pid, program, &files, &attributes, words, settings)
        guard status == 0 else { throw Errno(status) }
        return pid
    }

    /// Entries such as `HOME=/root`, each with a zero byte at its end.
    private static func environment(with variables: [String: String]) -> [[CChar]] {
        var entries = variables.map { Array("\($0)=\($1)".utf8CString) }
        // SAFETY: `environ` is a list of C strings that ends with nil.
        var place = environ
        while let entry = place.pointee {
            let name = String(String(cString: entry).prefix { $0 != "=" })
            if variables[name] == nil {
                entries.append(Array(UnsafeBufferPointer(start: entry, count: strlen(entry) + 1)))
            }
            place += 1
        }
        return entries
    }

    /// The open descriptors other than the standard streams.
    private static var otherDescriptors: [Int32] {
        ((try? FileSystem.list("/dev/fd")) ?? []).compactMap { Int32($0) }.filter { $0 > STDERR_FILENO }
    }

    /// Whether a signal has stopped all threads of the child.
    package static func isPaused(child pid: Int32) -> Bool {
        var info = siginfo_t()
        _ = try? retrying { waitid(P_PID, id_t(pid), &info, WSTOPPED | WNOHANG | WNOWAIT) }
        return info.si_signo != 0
    }

    /// The file that has this code. On macOS, a test bundle is loaded into a program of the toolchain.
    package static var imagePath: String? {
        #if os(Linux)
            executablePath
        #else
            var info = Dl_info()
            guard dladdr(#dsohandle, &info) != 0 else { return nil }
            return info.dli_fname.map { String(cString: $0) }
        #endif
    }

    /// Blocks until the child has ended. Its pid is not reused before `reap`.
    package static func awaitEnd(ofChild pid: Int32) {
        var info = siginfo_t()
        _ = try? retrying { waitid(P_PID, id_t(pid), &info, WEXITED | WNOWAIT) }
    }

    /// Frees the pid of a child that has ended, and returns the status of `waitpid`. Nil while the child runs.
    package static func reap(child pid: Int32, waits: Bool) -> Int32? {
        var status: Int32 = 0
        let ended = try? retrying { waitpid(pid, &status, waits ? 0 : WNOHANG) }
        return ended == 0 ? nil : status
    }

    /// Prevents children from inheriting descriptors that this process inherited. Also opens missing standard streams,
    /// so that no file or pipe gets one of their numbers.
    package static func sealInheritedDescriptors() {
        while let lowest = try? FileDescriptor.open("/dev/null", .readWrite) {
            guard lowest.rawValue > STDERR_FILENO else { continue }
            lowest.close()
            break
        }
        for number in otherDescriptors { try? FileDescriptor(number).closeOnExec() }
    }
}
