package import ConclaveSystem
import Synchronization

/// A process in a process group of its own, so that the terminal's Ctrl-C does not reach it.
package struct ChildProcess: Sendable {
    /// What ends the child if this process is killed.
    package enum Ending: Sendable {
        /// The child stops by itself when its standard input ends.
        /// - Parameter ignoresHangup: the child keeps running when the terminal closes (`nohup`).
        case byItself(ignoresHangup: Bool)
        /// A `Guardian` kills the child and the processes that it has started.
        case byGuardian
    }

    /// A new pipe is inheritable for a moment, in which no other child may start.
    private static let starting = Mutex(())

    package let pid: Int32
    private let output: FileDescriptor
    /// The write end of the child's standard input.
    private let input: FileDescriptor
    private let guardian: Guardian?

    /// - Parameters:
    ///   - arguments: begins with the program's name.
    ///   - variables: are added to this process's environment.
    ///   - errors: the child's standard error. If nil, it is mixed into its standard output.
    package static func start(
        _ program: String,
        arguments: [String],
        variables: [String: String] = [:],
        errors: FileDescriptor?,
        ending: Ending
    ) throws(Errno) -> ChildProcess {
        try starting.withLock { (_) throws(Errno) in
            var unneeded: [FileDescriptor] = []
            defer { for descriptor in unneeded { descriptor.close() } }
            let input = try FileDescriptor.makePipe()
            unneeded += [input.readEnd, input.writeEnd]
            let output = try FileDescriptor.makePipe()
            unneeded += [output.readEnd, output.writeEnd]
            try input.writeEnd.setBlocking(false)
            var guardian: Guardian?
            var inherited: [ProcessSignal] = []
            switch ending {
            case .byItself(let ignoresHangup): if ignoresHangup { inherited = [.hangUp] }
            case .byGuardian: guardian = try Guardian()
            }
            do throws(Errno) {
                let pid = try CurrentProcess.spawn(
                    program,
                    arguments: arguments,
                    streams: [input.readEnd, output.writeEnd, errors ?? output.writeEnd],
                    inheriting: inherited,
                    variables: variables,
                    group: guardian?.pid ?? 0
                )
                guardian?.watch(pid)
                unneeded = [input.readEnd, output.writeEnd]
                return ChildProcess(pid: pid, output: output.readEnd, input: input.writeEnd, guardian: guardian)
            } catch {
                guardian?.end()
                throw error
            }
        }
    }

    /// Never blocks. The byte is lost if the pipe is full, as it may be when the child is paused.
    package func write(_ byte: UInt8) { _ = try? input.write([byte]) }

    /// Blocks until the child's output ends, and closes it. Call this once. Longer lines are discarded.
    package func readLines(longestLineBytes: Int, _ receive: (String) -> Void) {
        defer { output.close() }
        var lines = LineBuffer(longestLineBytes: longestLineBytes)
        var buffer = [UInt8](repeating: 0, count: 64 << 10)
        while let count = try? output.read(into: &buffer), count > 0 { lines.append(buffer[..<count]).forEach(receive) }
        for last in lines.append([UInt8(ascii: "\n")]) where !last.isEmpty { receive(last) }
    }

    /// Signals the child. With a guardian, a kill, a pause and its end also reach the processes that the child started.
    package func send(_ signal: ProcessSignal) {
        signal.send(to: pid)
        guard let guardian, [.kill, .pause, .resume].contains(signal) else { return }
        // The child may have made a group of its own, as `timeout` and `setsid` do.
        signal.send(to: -pid)
        signal.send(to: -guardian.pid)
        if signal == .pause { ProcessSignal.resume.send(to: guardian.pid) }
    }

    /// Whether all threads of the child have stopped.
    package var isPaused: Bool { CurrentProcess.isPaused(child: pid) }

    /// Returns how the child has ended, after which its pid may be reused. Without `waits`, returns nil while it runs.
    package func reap(waits: Bool) -> ChildExit? {
        guard let status = CurrentProcess.reap(child: pid, waits: waits) else { return nil }
        input.close()
        // The id of a group is not reused while the group has processes.
        if guardian != nil { ProcessSignal.kill.send(to: -pid) }
        guardian?.end()
        return ChildExit(waitStatus: status)
    }
}

/// A shell that leads a child's process group, and kills that group when this process ends. It also kills the child
/// and the child's own group, in case the child has left.
///
/// Only this process has the other end of the shell's standard input, so the input ends even after SIGKILL. The shell
/// starts before the child, so the child is never unguarded. macOS has no signal for the death of a parent.
private struct Guardian {
    /// If a group has a paused process when it loses its parent, the kernel sends SIGHUP to all its processes.
    private static let script = """
        trap '' HUP; read -r child && { read -r line; kill -s KILL "$child"; kill -s KILL -- "-$child"; }
        kill -s KILL 0
        """

    let pid: Int32
    private let lifeline: FileDescriptor
    /// Stays open, so that a write raises no SIGPIPE if the child has killed its group.
    private let readEnd: FileDescriptor

    init() throws(Errno) {
        let nowhere = try FileDescriptor.open("/dev/null", .writeOnly)
        defer { nowhere.close() }
        let pipe = try FileDescriptor.makePipe()
        do throws(Errno) {
            let streams = [pipe.readEnd, nowhere, nowhere]
            pid = try CurrentProcess.spawn(
                "/bin/sh",
                arguments: ["sh", "-c", Self.script],
                streams: streams,
                inheriting: []
            )
        } catch {
            pipe.readEnd.close()
            pipe.writeEnd.close()
            throw error
        }
        lifeline = pipe.writeEnd
        readEnd = pipe.readEnd
    }

    /// The write cannot fail, because the pipe is empty and has a reader.
    func watch(_ child: Int32) { try? lifeline.writeAll(Array("\(child)\n".utf8)) }

    /// Kills the group. Its id is not reused before the shell is reaped.
    func end() {
        ProcessSignal.kill.send(to: -pid)
        _ = CurrentProcess.reap(child: pid, waits: true)
        lifeline.close()
        readEnd.close()
    }
}
