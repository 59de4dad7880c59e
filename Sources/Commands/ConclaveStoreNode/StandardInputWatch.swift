import ConclaveProgram
import ConclaveSystem
import Dispatch
import Synchronization

/// Stops this process as if by SIGTERM when standard input ends. Until then, reads the launcher's requests.
///
/// Only the launcher holds the other end of the pipe, so the pipe closes even if the launcher is killed. Without a
/// launcher, the server would keep its ports and would not be restarted after a crash.
package enum StandardInputWatch {
    private static let gracePeriod = DispatchTimeInterval.seconds(5)
    private static let handler = Mutex<(@Sendable (ReportRequest) -> Void)?>(nil)

    /// Requests that arrive before this call are discarded. If several arrive together, `handle` gets only the last.
    static func onRequest(_ handle: @escaping @Sendable (ReportRequest) -> Void) { handler.withLock { $0 = handle } }

    package static func start() {
        // This queue's thread blocks in `read` for the life of the process.
        DispatchQueue(label: "conclave.stdin").async {
            var buffer = [UInt8](repeating: 0, count: 4096)
            while let count = try? FileDescriptor.standardInput.read(into: &buffer), count > 0 {
                guard let request = ReportRequest(rawValue: buffer[count - 1]) else { continue }
                handler.withLock { $0 }?(request)
            }
            ProcessSignal.terminate.send(to: CurrentProcess.id)
            DispatchQueue.global().asyncAfter(deadline: .now() + gracePeriod) {
                CurrentProcess.endAtOnce(code: ExitCode.software.rawValue)
            }
        }
    }
}
