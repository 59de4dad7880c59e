import Conclave
import ConclaveSystem
import Dispatch

/// An alarm on a timerfd. Its handler runs on a Dispatch thread.
///
/// Setting or cancelling it takes one system call and wakes no thread. A Dispatch timer wakes a thread each time.
final class KernelAlarm: Alarm, @unchecked Sendable {
    // SAFETY: all properties are constant, and Dispatch sources are thread-safe.
    private let timer: KernelTimer
    private let source: any DispatchSourceRead
    private let handler = Guarded(Handler {})

    /// Swift wraps a bare function in another closure each time generic code passes it as `inout`.
    private struct Handler { let call: @Sendable () -> Void }

    init() throws(Errno) {
        let timer = try KernelTimer()
        self.timer = timer
        let queue = DispatchQueue(label: "conclave.alarm")
        source = DispatchSource.makeReadSource(fileDescriptor: timer.descriptor.rawValue, queue: queue)
        source.setEventHandler { [weak self] in if timer.take() { self?.fire() } }
        source.setCancelHandler { timer.descriptor.close() }
        source.activate()
    }

    deinit { source.cancel() }

    func setAlarm(at deadline: UInt64?, _ handler: @escaping @Sendable () -> Void) {
        self.handler.withLock { $0 = Handler(call: handler) }
        timer.set(to: deadline)
    }

    func fire() { handler.withLock { $0 }.call() }
}

/// An alarm whose handler runs on the worker that waits in the poller.
///
/// If all workers are busy or stuck, a second alarm runs the handler a millisecond later. The handler usually sets
/// the next alarm before that. Otherwise it may be called twice.
final class PolledAlarm: Alarm {
    private static let fallbackDelayNanoseconds: UInt64 = 1_000_000

    /// The poller calls `fire` when this descriptor becomes readable.
    let timer: KernelTimer
    private let fallback: KernelAlarm

    init() throws(Errno) {
        fallback = try KernelAlarm()
        timer = try KernelTimer()
    }

    deinit { timer.descriptor.close() }

    func setAlarm(at deadline: UInt64?, _ handler: @escaping @Sendable () -> Void) {
        fallback.setAlarm(at: deadline.map { max($0, $0 &+ Self.fallbackDelayNanoseconds) }, handler)
        timer.set(to: deadline)
    }

    func fire() { fallback.fire() }
}
