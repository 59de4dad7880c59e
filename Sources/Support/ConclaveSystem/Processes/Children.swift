#if os(Linux)
    import Glibc
#else
    import Darwin
#endif

extension CurrentProcess {
    /// Starts a program in a process group of its own. No signal is blocked or ignored in it, except as `inherited`
    /// says.
    ///
    /// - Parameters:
    ///   - arguments: begins with the program's name.
    ///   - streams: the child's standard input, output and error.
    ///   - inherited: the child ignores these signals if this process does.
    /// - Returns: the child's pid.
    package static func spawn(
        _ program: String,
        arguments: [String],
        streams: [FileDescriptor],
        inheriting inherited: [ProcessSignal]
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
        posix_spawnattr_setpgroup(&attributes, 0)
        let flags = POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSIGMASK
        posix_spawnattr_setflags(&attributes, Int16(flags))
        // SAFETY: the copies live until the call has returned.
        let words: [UnsafeMutablePointer<CChar>?] = arguments.map { strdup($0) } + [nil]
        defer { for word in words { free(word) } }
        var pid: pid_t = 0
        let status = posix_spawn(&pid, program, &files, &attributes, words, environ)
        guard status == 0 else { throw Errno(status) }
        return pid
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
        for name in (try? FileSystem.list("/dev/fd")) ?? [] {
            if let number = Int32(name), number > STDERR_FILENO { try? FileDescriptor(number).closeOnExec() }
        }
    }
}
