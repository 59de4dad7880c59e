// Requests per second of each watcher, with and without an actor for each connection. Run by hand:
//
//     CONCLAVE_MEASURE=1 swift test -c release -Xswiftc -enable-testing --filter EchoBenchmark

import Conclave
import ConclaveNet
import ConclaveSystem
import ConclaveTestSupport
import Foundation
import SocketTestSupport
import Synchronization
import Testing

#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

/// Serves echo connections where the watcher notifies, without actors.
private final class DirectEcho: Sendable {
    let address: SocketAddress
    private let system = ActorSystem("direct", workers: 1)
    private let events: any SocketEvents
    private let listener: Socket
    private let watches = Mutex<[any SocketWatch]>([])

    init(_ watcher: Watcher) throws {
        events = try watcher.make(for: system)
        listener = try Socket.listen(on: .loopback(port: 0))
        address = try #require(listener.localAddress)
    }

    func accept(_ count: Int) throws {
        for _ in 0..<count {
            blockUntilReady(listener, for: .readable)
            guard case .accepted(let socket) = listener.accept() else { throw SocketError(.accept, code: 0) }
            let buffer = UnsafeMutableRawBufferPointer.allocate(byteCount: 16384, alignment: 16)
            // SAFETY: the buffer is only used by one notification at a time, and never freed in a benchmark.
            nonisolated(unsafe) let memory = buffer
            let slot = WatchSlot()
            let watch = try events.watch(socket, for: .readable) {
                guard let watch = slot.watch.withLock({ $0 }) else { return }
                _ = watch.take()
                while case .bytes(let count) = socket.receive(into: memory) {
                    _ = socket.send(UnsafeRawBufferPointer(rebasing: memory[..<count]))
                    if count < memory.count { break }
                }
                watch.rearm(for: .readable)
            }
            slot.watch.withLock { $0 = watch }
            watches.withLock { $0.append(watch) }
        }
    }

    func stop() async {
        for watch in watches.withLock({ $0 }) { watch.cancel() }
        await system.shutdown()
    }

    private final class WatchSlot: Sendable {
        let watch = Mutex<(any SocketWatch)?>(nil)
    }
}

/// Keeps `depth` requests of 256 bytes in progress on each connection, from one thread. Returns requests per second and
/// microseconds of processor time per request, of client and server together.
private func load(_ clients: [RawClient], depth: Int, requests: Int) -> (perSecond: Double, microseconds: Double) {
    let size = 256
    let batch = [UInt8](repeating: 7, count: size * depth)
    var buffer = [UInt8](repeating: 0, count: 65536)
    var outstanding = [Int](repeating: 0, count: clients.count)
    var descriptors = clients.map { pollfd(fd: $0.socket.descriptor.rawValue, events: Int16(POLLIN), revents: 0) }
    let clock = ContinuousClock()
    let start = clock.now
    let cpu = processorMicroseconds()
    for (number, client) in clients.enumerated() {
        _ = send(batch, on: client.socket)
        outstanding[number] = batch.count
    }
    var done = 0
    while done < requests {
        guard poll(&descriptors, nfds_t(descriptors.count), 5000) > 0 else { break }
        for number in descriptors.indices where descriptors[number].revents != 0 {
            let transfer = buffer.withUnsafeMutableBytes { clients[number].socket.receive(into: $0) }
            guard case .bytes(let count) = transfer else { continue }
            outstanding[number] -= count
            guard outstanding[number] == 0 else { continue }
            done += depth
            _ = send(batch, on: clients[number].socket)
            outstanding[number] = batch.count
        }
    }
    let seconds = (clock.now - start) / .seconds(1)
    return (Double(done) / seconds, (processorMicroseconds() - cpu) / Double(done))
}

private func processorMicroseconds() -> Double {
    var time = timespec()
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time)
    return Double(time.tv_sec) * 1e6 + Double(time.tv_nsec) / 1e3
}

extension Loopback {
    @Suite("Echo benchmark")
    struct EchoBenchmark {
        @Test(
            "64 connections of 256 bytes",
            .enabled(if: TestSettings.measures, "CONCLAVE_MEASURE=1 runs it"),
            arguments: [1, 16]
        )
        func echo(depth: Int) async throws {
            let requests = depth == 1 ? 200_000 : 1_600_000
            for round in 1...3 {
                for watcher in Watcher.allCases {
                    let direct = try DirectEcho(watcher)
                    var clients = try (0..<64).map { _ in try RawClient(to: direct.address) }
                    try direct.accept(64)
                    Self.report(load(clients, depth: depth, requests: requests), watcher, "no actors", depth, round)
                    await direct.stop()

                    let server = try EchoServer(watcher)
                    clients = try (0..<64).map { _ in try RawClient(to: server.address) }
                    Self.report(load(clients, depth: depth, requests: requests), watcher, "actors", depth, round)
                    await server.stop()
                }
            }
        }

        private static func report(
            _ result: (perSecond: Double, microseconds: Double),
            _ watcher: Watcher,
            _ kind: String,
            _ depth: Int,
            _ round: Int
        ) {
            let rate = Int(result.perSecond)
            let cpu = (result.microseconds * 100).rounded() / 100
            print("round \(round) depth \(depth) \(watcher.rawValue), \(kind): \(rate) requests/s, \(cpu) µs CPU each")
        }
    }
}
