import ConclaveProgram
import ConclaveSystem
import Dispatch
import Synchronization

/// Writes the launcher's output on its own thread, so that a slow reader does not delay restarts.
///
/// On a full disk, lines are lost and the cluster keeps running. A closed pipe stops the cluster, because the program
/// that controlled it is gone.
final class LauncherOutput: Sendable {
    /// Maximum messages queued for a slow reader. Further messages are discarded.
    static let longestBacklog = 1_000
    /// How long to wait for queued output on exit.
    private static let timeout = DispatchTimeInterval.seconds(1)

    private let descriptor: FileDescriptor
    private let onClose: @Sendable () -> Void
    private let queue = DispatchQueue(label: "conclave.output")
    private let waiting = Mutex(0)
    /// The last text was written only in part, so the next one starts on a new line.
    private let isCut = Mutex(false)

    /// - Parameter onClose: called for each text that is written after the reader has closed the pipe.
    init(_ descriptor: FileDescriptor = .standardOutput, onClose: @escaping @Sendable () -> Void) {
        self.descriptor = descriptor
        self.onClose = onClose
    }

    /// Returns immediately.
    func write(_ text: String) {
        let isAccepted = waiting.withLock { waiting in
            guard waiting < Self.longestBacklog else { return false }
            waiting += 1
            return true
        }
        guard isAccepted else { return }
        queue.async { [self] in
            writeNow(text)
            waiting.withLock { $0 -= 1 }
        }
    }

    /// Waits up to one second for queued output.
    func finish() {
        let isWritten = DispatchSemaphore(value: 0)
        queue.async { isWritten.signal() }
        _ = isWritten.wait(timeout: .now() + Self.timeout)
    }

    private func writeNow(_ text: String) {
        let bytes = Array(((isCut.withLock { $0 } ? "\n" : "") + text).utf8)
        var written = 0
        do throws(Errno) {
            while written < bytes.count { written += try descriptor.write(bytes[written...]) }
        } catch {
            StandardStreams.recordOutputFault(error)
            if error == .brokenPipe { onClose() }
        }
        if written > 0 { isCut.withLock { $0 = written < bytes.count } }
    }
}
