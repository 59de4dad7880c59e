import ConclaveSystem
import Dispatch

package final class StopSignals {
    package let received: AsyncStream<Void>
    private let sources: [any DispatchSourceSignal]

    package init() {
        let (stream, continuation) = AsyncStream.makeStream(of: Void.self)
        received = stream
        let queue = DispatchQueue(label: "conclave.signals")
        sources = [ProcessSignal.terminate, .interrupt].map { signal in
            // The default action would end the process before the source sees the signal.
            signal.ignore()
            let source = DispatchSource.makeSignalSource(signal: signal.rawValue, queue: queue)
            source.setEventHandler { continuation.yield() }
            source.activate()
            return source
        }
    }

    deinit { for source in sources { source.cancel() } }
}
