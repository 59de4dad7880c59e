#if os(Linux)
    import Conclave
    import ConclaveNet
    import Dispatch
    import SocketTestSupport
    import Synchronization
    import Testing

    extension Loopback {
        /// When thousands of clients disconnect at once, their actors must not all be scheduled before consensus.
        @Suite("Many sockets that become ready at once")
        struct ReadyCrowdTests {
            private static let count = 400

            private struct Owner: Behavior {
                enum Message { case socketReady }
                let waiting: Count

                mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
                    waiting.value.subtract(1, ordering: .relaxed)
                }
            }

            private final class Count: Sendable { let value = Atomic(0) }

            /// Makes all sockets ready while the only worker delivers an event. Returns how many owners were notified
            /// at most before they had their turns, and whether one that is urgent was notified in the first half.
            private static func crowd() async throws -> (longestQueue: Int, isUrgentEarly: Bool) {
                let system = ActorSystem("crowd", workers: 1)
                let events = try system.socketEvents()
                let urgent = try system.socketEvents(.urgent)
                let isWaiting = DispatchSemaphore(value: 0)
                let areReady = DispatchSemaphore(value: 0)
                let first = try Pair()
                let firstWatch = try events.watch(first.server, for: .readable) {
                    isWaiting.signal()
                    areReady.wait()
                }
                first.client.shutdown()
                await blocking { isWaiting.wait() }
                let waiting = Count()
                let longest = Count()
                let notified = Count()
                let before = Count()
                let all = Notifications()
                let pairs = try (0..<count).map { _ in try Pair() }
                var watches = try pairs.map { pair in
                    let owner = try system.spawn { Owner(waiting: waiting) }
                    return try events.watch(pair.server, for: .readable) {
                        longest.value.max(waiting.value.add(1, ordering: .relaxed).newValue, ordering: .relaxed)
                        owner.send(.socketReady)
                        if notified.value.add(1, ordering: .relaxed).newValue == count { all.add() }
                    }
                }
                for pair in pairs { pair.client.shutdown() }
                let last = try Pair()
                watches.append(
                    try urgent.watch(last.server, for: .readable) {
                        before.value.store(notified.value.load(ordering: .relaxed), ordering: .relaxed)
                    }
                )
                last.client.shutdown()
                areReady.signal()
                await all.next()
                for watch in watches + [firstWatch] { watch.cancel() }
                await system.shutdown()
                let isUrgentEarly = before.value.load(ordering: .relaxed) < count / 2
                return (longest.value.load(ordering: .relaxed), isUrgentEarly)
            }

            @Test("their owners are notified in portions, and urgent ones before the others")
            func portions() async {
                // In a process of its own, because it needs many descriptors.
                await #expect(processExitsWith: .success) {
                    let crowd = try await Self.crowd()
                    #expect(crowd.longestQueue < Self.count / 2)
                    #expect(crowd.isUrgentEarly)
                }
            }
        }
    }

    /// Blocks a thread of its own, not one of Swift's tasks.
    private func blocking(_ body: @escaping @Sendable () -> Void) async {
        await withCheckedContinuation { continuation in
            DispatchQueue(label: "blocking").async {
                body()
                continuation.resume()
            }
        }
    }
#endif
