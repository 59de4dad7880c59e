package import ConclaveProgram
import ConclaveStoreNode

#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

package struct ChildProcess {
    package let pid: Int32
    package let output: Int32
    /// The write end of the child's stdin. EOF tells the server that the launcher is gone.
    package let lifeline: Int32

    /// Never blocks. The request is lost if the pipe is full, as it may be when the server is paused.
    func send(_ request: ReportRequest) { _ = write(lifeline, [request.rawValue], 1) }

    /// Starts this program with other arguments.
    ///
    /// The child gets its own process group, so that the terminal's Ctrl-C reaches only the launcher. It inherits only
    /// its three standard streams: all other descriptors are close-on-exec, see `sealInheritedDescriptors`.
    /// - Parameters:
    /// - program: the file to run.
    /// - logFile: standard error is appended to this file.
    /// - ignoresHangup: the child keeps running when the terminal closes (`nohup`).
    /// - Throws: `CommandFailure` with `.ioError` if the system refuses.
    package static func start(
        _ program: String,
        arguments: [String],
        logFile: String,
        ignoresHangup: Bool
    ) throws(CommandFailure) -> ChildProcess {
        let log = openFile(logFile, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC)
        guard log >= 0 else { throw ioFailure("cannot open \(logFile)", errno) }
        defer { close(log) }
        let input = try makePipe()
        let output: Pipe
        do throws(CommandFailure) {
            output = try makePipe()
        } catch {
            input.closeBoth()
            throw error
        }
        defer {
            close(input.readEnd)
            close(output.writeEnd)
        }
        var pid: pid_t = 0
        var defaults = sigset_t()
        sigfillset(&defaults)
        if ignoresHangup { sigdelset(&defaults, SIGHUP) }
        let streams = [input.readEnd, output.writeEnd, log]
        let fault = spawn(&pid, program, arguments: arguments, streams: streams, defaults: defaults)
        guard fault == 0 else {
            close(input.writeEnd)
            close(output.readEnd)
            throw ioFailure("cannot run \(program)", fault)
        }
        _ = fcntl(input.writeEnd, F_SETFL, O_NONBLOCK)
        return ChildProcess(pid: pid, output: output.readEnd, lifeline: input.writeEnd)
    }

    /// Returns zero or an errno. `streams` become stdin, stdout and stderr. The signals in `defaults` are reset.
    private static func spawn(
        _ pid: inout pid_t,
        _ program: String,
        arguments: [String],
        streams: [Int32],
        defaults: sigset_t
    ) -> Int32 {
        #if canImport(Glibc)
            var files = posix_spawn_file_actions_t()
            var attributes = posix_spawnattr_t()
        #else
            var files: posix_spawn_file_actions_t?
            var attributes: posix_spawnattr_t?
        #endif
        posix_spawn_file_actions_init(&files)
        defer { posix_spawn_file_actions_destroy(&files) }
        for (standard, stream) in streams.enumerated() {
            posix_spawn_file_actions_adddup2(&files, stream, Int32(standard))
        }
        posix_spawnattr_init(&attributes)
        defer { posix_spawnattr_destroy(&attributes) }
        // The launcher ignores and blocks some signals. The child must not inherit that.
        var defaults = defaults
        var noSignal = sigset_t()
        sigemptyset(&noSignal)
        posix_spawnattr_setsigdefault(&attributes, &defaults)
        posix_spawnattr_setsigmask(&attributes, &noSignal)
        posix_spawnattr_setpgroup(&attributes, 0)
        posix_spawnattr_setflags(
            &attributes,
            Int16(POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSIGMASK)
        )
        var argv: [UnsafeMutablePointer<CChar>?] = (["conclave"] + arguments).map { strdup($0) } + [nil]
        defer { argv.forEach { free($0) } }
        return posix_spawn(&pid, program, &files, &attributes, &argv, environ)
    }

    private struct Pipe {
        var readEnd: Int32
        var writeEnd: Int32

        func closeBoth() {
            close(readEnd)
            close(writeEnd)
        }
    }

    private static func makePipe() throws(CommandFailure) -> Pipe {
        var ends: [Int32] = [-1, -1]
        guard pipe(&ends) == 0 else { throw ioFailure("cannot make a pipe", errno) }
        // No other process can start between these calls: only the current loop starts processes.
        ends.forEach { _ = fcntl($0, F_SETFD, FD_CLOEXEC) }
        return Pipe(readEnd: ends[0], writeEnd: ends[1])
    }
}

/// Prevents child processes from inheriting descriptors that this process inherited. Also opens missing standard
/// streams, so that no file or pipe gets one of their numbers.
package func sealInheritedDescriptors() {
    var lowest: Int32
    repeat { lowest = open("/dev/null", O_RDWR | O_CLOEXEC) } while lowest >= 0 && lowest <= STDERR_FILENO
    if lowest >= 0 { close(lowest) }
    guard let folder = opendir("/dev/fd") else { return }
    defer { closedir(folder) }
    while let entry = readdir(folder) {
        // In place, because an entry may be shorter than its type: a copy would read beyond the buffer.
        let name = withUnsafeBytes(of: &entry.pointee.d_name) { bytes in
            String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
        }
        guard let descriptor = Int32(name), descriptor > STDERR_FILENO else { continue }
        _ = fcntl(descriptor, F_SETFD, fcntl(descriptor, F_GETFD) | FD_CLOEXEC)
    }
}
