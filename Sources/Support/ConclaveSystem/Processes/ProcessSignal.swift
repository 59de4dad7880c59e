#if os(Linux)
    import Glibc
#else
    import Darwin
#endif

package struct ProcessSignal: Hashable, Sendable {
    package let rawValue: Int32

    package init(_ rawValue: Int32) { self.rawValue = rawValue }

    package static var brokenPipe: Self { Self(SIGPIPE) }
    package static var childEnded: Self { Self(SIGCHLD) }
    package static var hangUp: Self { Self(SIGHUP) }
    package static var interrupt: Self { Self(SIGINT) }
    package static var kill: Self { Self(SIGKILL) }
    package static var pause: Self { Self(SIGSTOP) }
    package static var resume: Self { Self(SIGCONT) }
    package static var terminate: Self { Self(SIGTERM) }

    /// Nil unless a trap raises this signal.
    package var trapName: String? {
        [SIGILL: "SIGILL", SIGTRAP: "SIGTRAP", SIGSEGV: "SIGSEGV", SIGBUS: "SIGBUS", SIGFPE: "SIGFPE"][rawValue]
    }

    package func send(to pid: Int32) { sendSignal(rawValue, to: pid) }

    // The rest affects the whole process, so a library may use it only if the program asks for that.

    package func ignore() { signal(rawValue, SIG_IGN) }

    package func restoreDefault() { signal(rawValue, SIG_DFL) }

    /// Lets `handler` take the signal. Returns a closure that restores what was set before.
    package func handle(with handler: @convention(c) (Int32) -> Void) -> () -> Void {
        var previous = sigaction()
        sigaction(rawValue, nil, &previous)
        signal(rawValue, handler)
        return { sigaction(rawValue, &previous, nil) }
    }

    /// Writes one byte to a pipe that does not block. A signal's handler may call it.
    package static func notify(pipe: Int32) {
        let saved = errno
        var byte: UInt8 = 0
        _ = write(pipe, &byte, 1)  // a full pipe already has a byte for its reader
        errno = saved
    }

    package var isIgnored: Bool {
        let handler = signal(rawValue, SIG_IGN)
        signal(rawValue, handler)
        // SAFETY: a C function pointer has the size of an `Int`.
        return unsafeBitCast(handler, to: Int.self) == unsafeBitCast(SIG_IGN, to: Int.self)
    }
}

private func sendSignal(_ number: Int32, to pid: Int32) { kill(pid, number) }
