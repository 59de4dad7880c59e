import ConclaveLinearizability
import ConclaveProgram
import Synchronization

/// Shows the progress of a check on standard error.
final class CheckDisplay: Sendable {
    private let line = Mutex(ProgressLine())

    func show(_ progress: CheckProgress) { line.withLock { $0.show(progress.description) } }

    func clear() { line.withLock { $0.clear() } }
}
