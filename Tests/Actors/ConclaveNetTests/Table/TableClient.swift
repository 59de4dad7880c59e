import ConclaveActorSimulation
import Foundation
import SocketTestSupport

@testable import ConclaveNet

/// A client of `ConnectionTableTests`, on a real socket or a simulated one.
struct TableClient: Sendable {
    private static let patience = Duration.seconds(45)

    private let socket: Socket
    private let simulated: SimulatedClient?

    init(_ client: RawClient) {
        socket = client.socket
        simulated = nil
        socket.shrinkBuffers()
    }

    init(_ client: SimulatedClient) {
        socket = client.socket
        simulated = client
    }

    /// Returns less than `count` if the other side closes, or takes nothing for `timeout`.
    @discardableResult
    func write(_ count: Int, timeout: Duration = patience) async -> Int {
        await transfer(count, .writable, timeout) { socket.send(UnsafeRawBufferPointer($0)) }
    }

    /// Discards at most `count` bytes, and returns their number.
    func read(_ count: Int) async -> Int { await transfer(count, .readable, Self.patience, socket.receive) }

    /// All input, or nil if it does not end.
    func untilClosed() async -> [UInt8]? {
        var bytes: [UInt8] = []
        while await isReady(for: .readable, within: Self.patience) {
            switch receive(4096, on: socket) {
            case (.bytes, let more): bytes += more
            case (.wouldBlock, _): continue
            default: return bytes
            }
        }
        return nil
    }

    func closeOutput() { socket.shutDownOutput() }

    /// Loopback delivers at once, but its acknowledgements are late.
    var hasOutputUnderWay: Bool { simulated != nil && socket.hasUnacknowledgedOutput }

    /// - Parameter executor: for a simulated client. A real one blocks, and so needs a thread.
    func discardInput(on executor: any TaskExecutor) {
        guard simulated != nil else {
            return Thread.detachNewThread { [socket] in _ = RawClient(connecting: socket).read() }
        }
        Task(executorPreference: executor) { _ = await read(.max) }
    }

    private func isReady(for readiness: Readiness, within time: Duration) async -> Bool {
        guard let simulated else { return blockUntilReady(socket, for: readiness, timeout: time) }
        return await simulated.isReady(for: readiness, within: time)
    }

    private func transfer(
        _ count: Int,
        _ readiness: Readiness,
        _ timeout: Duration,
        _ move: (UnsafeMutableRawBufferPointer) -> Transfer
    ) async -> Int {
        var block = filler(min(count, 64 << 10))
        var total = 0
        while total < count, await isReady(for: readiness, within: timeout) {
            switch block.withUnsafeMutableBytes({ move(.init(rebasing: $0.prefix(count - total))) }) {
            case .bytes(let more): total += more
            case .wouldBlock: continue
            case .endOfStream, .failed: return total
            }
        }
        return total
    }
}
