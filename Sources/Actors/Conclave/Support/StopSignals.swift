internal import ConclaveSystem
internal import Dispatch
internal import Synchronization

/// Calls a closure at each SIGTERM and SIGINT, until `end`.
///
/// The signal's handler writes to a pipe. Dispatch's own source for signals installs its handler only once on Linux, so
/// it could not hand the signals back to the program and take them again.
struct StopSignals {
    private struct State {
        var callbacks: [Int: @Sendable () -> Void] = [:]
        var lastNumber = 0
        /// Nil before the first use. It is never closed, because a handler may still be running.
        var source: (any DispatchSourceRead)?
        /// Hands the signals back.
        var restore: [() -> Void] = []
    }

    private static let state = Mutex(State())
    /// Relaxed: set before the handler is installed.
    private static let writeEnd = Atomic<Int32>(-1)

    private let number: Int

    init(_ callback: @escaping @Sendable () -> Void) throws {
        number = try Self.state.withLock { state in
            if state.source == nil { state.source = try Self.openPipe() }
            if state.callbacks.isEmpty {
                state.restore = [ProcessSignal.terminate, .interrupt].map { signal in
                    signal.handle { _ in ProcessSignal.notify(pipe: StopSignals.writeEnd.load(ordering: .relaxed)) }
                }
            }
            state.lastNumber += 1
            state.callbacks[state.lastNumber] = callback
            return state.lastNumber
        }
    }

    func end() {
        Self.state.withLock { state in
            state.callbacks[number] = nil
            if state.callbacks.isEmpty { for restore in exchange(&state.restore, with: []) { restore() } }
        }
    }

    private static func openPipe() throws -> any DispatchSourceRead {
        let pipe = try FileDescriptor.makePipe()
        for end in [pipe.readEnd, pipe.writeEnd] { try end.setBlocking(false) }
        writeEnd.store(pipe.writeEnd.rawValue, ordering: .relaxed)
        let queue = DispatchQueue(label: "conclave.signals")
        let source = DispatchSource.makeReadSource(fileDescriptor: pipe.readEnd.rawValue, queue: queue)
        source.setEventHandler {
            var bytes = [UInt8](repeating: 0, count: 64)
            // The only possible error is that the pipe is empty.
            guard (try? pipe.readEnd.read(into: &bytes)) != nil else { return }
            for callback in state.withLock({ Array($0.callbacks.values) }) { callback() }
        }
        source.activate()
        return source
    }
}
