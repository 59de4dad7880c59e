package import ConclaveProgram
import ConclaveStoreNode
package import ConclaveSystem

package struct ChildProcess {
    package let pid: Int32
    package let output: FileDescriptor
    /// The write end of the child's stdin. EOF tells the server that the launcher is gone.
    private let lifeline: FileDescriptor

    /// Never blocks. The request is lost if the pipe is full, as it may be when the server is paused.
    func send(_ request: ReportRequest) { _ = try? lifeline.write([request.rawValue]) }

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
        let permissions = newFilePermissions(in: parentDirectory(of: logFile))
        let log = try attempt(
            "open \(logFile)",
            FileDescriptor.open(logFile, [.writeOnly, .create, .append], permissions: permissions)
        )
        var unneeded = [log]
        defer { for descriptor in unneeded { descriptor.close() } }
        // No other process can start meanwhile: only the current loop starts processes.
        let input = try attempt("make a pipe", FileDescriptor.makePipe())
        unneeded += [input.readEnd, input.writeEnd]
        let output = try attempt("make a pipe", FileDescriptor.makePipe())
        unneeded += [output.readEnd, output.writeEnd]
        let streams = [input.readEnd, output.writeEnd, log]
        do throws(Errno) {
            try input.writeEnd.setBlocking(false)
            let pid = try CurrentProcess.spawn(
                program,
                arguments: ["conclave"] + arguments,
                streams: streams,
                inheriting: ignoresHangup ? [.hangUp] : []
            )
            unneeded = streams
            return ChildProcess(pid: pid, output: output.readEnd, lifeline: input.writeEnd)
        } catch {
            throw CommandFailure(cannot: "run \(program)", error)
        }
    }

    /// Returns how the child has ended, and closes its pipes. Without `waits`, returns nil while the child runs.
    package func reap(waits: Bool) -> ChildExit? {
        guard let status = CurrentProcess.reap(child: pid, waits: waits) else { return nil }
        output.close()
        lifeline.close()
        return ChildExit(waitStatus: status)
    }
}
