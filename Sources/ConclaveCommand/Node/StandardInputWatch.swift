import Dispatch

#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

/// Stops this process as if by SIGTERM when standard input ends.
///
/// Only the launcher holds the other end of the pipe, so the pipe closes even if the launcher is killed. Without a
/// launcher, the server would keep its ports and would not be restarted after a crash.
enum StandardInputWatch {
    private static let patience = DispatchTimeInterval.seconds(5)

    static func start() {
        // This queue's thread blocks in `read` for the life of the process.
        DispatchQueue(label: "conclave.stdin").async {
            var buffer: (UInt64, UInt64) = (0, 0)
            while true {
                let count = read(STDIN_FILENO, &buffer, MemoryLayout.size(ofValue: buffer))
                if count == 0 || (count < 0 && errno != EINTR) { break }
            }
            kill(getpid(), SIGTERM)
            DispatchQueue.global().asyncAfter(deadline: .now() + patience) { _exit(ExitCode.software.rawValue) }
        }
    }
}
