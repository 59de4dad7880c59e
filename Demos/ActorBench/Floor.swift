// A minimal ask: a lock-free mailbox, one worker on a serial queue, and a request with a continuation. It shows what
// Swift's runtime and Dispatch cost, and has no timeouts, cancellation, supervision or fairness.

import Dispatch
import Foundation
import Synchronization

/// A request, an actor or a task's job, while it waits in a mailbox.
class FloorItem: @unchecked Sendable {
    // SAFETY: an item is in one mailbox at a time, whose atomic operations order all accesses.
    @exclusivity(unchecked) fileprivate final var next: UInt = 0

    fileprivate func run() {}
}

/// A lock-free stack, which its consumer takes whole.
private struct FloorMailbox: ~Copyable {
    private static var idle: UInt { 0 }
    private static var running: UInt { 1 }
    /// Or the address of the newest item. Acquiring and releasing: it passes on the items and the right to run.
    private let top = Atomic(idle)

    /// Relaxed: a hint.
    var isEmpty: Bool { top.load(ordering: .relaxed) <= Self.running }

    /// Returns true if the caller must start the consumer.
    func push(_ item: FloorItem) -> Bool {
        let address = UInt(bitPattern: Unmanaged.passRetained(item).toOpaque())
        while true {
            let old = top.load(ordering: .relaxed)
            item.next = old
            let result = top.compareExchange(expected: old, desired: address, ordering: .acquiringAndReleasing)
            if result.exchanged { return old == Self.idle }
        }
    }

    /// Oldest first.
    func takeAll<Item: FloorItem>(_ type: Item.Type) -> ReversedCollection<[Item]> {
        var items: [Item] = []
        var address = top.exchange(Self.running, ordering: .acquiring)
        while address > Self.running, let pointer = UnsafeRawPointer(bitPattern: address) {
            // SAFETY: `push` has retained the item.
            let item = Unmanaged<Item>.fromOpaque(pointer).takeRetainedValue()
            address = item.next
            items.append(item)
        }
        return items.reversed()
    }

    func becomeIdle() -> Bool {
        top.compareExchange(expected: Self.running, desired: Self.idle, ordering: .releasing).exchanged
    }
}

final class FloorWorker: TaskExecutor {
    private final class Job: FloorItem, @unchecked Sendable {
        // SAFETY: constant.
        private let job: UnownedJob
        private let executor: UnownedTaskExecutor

        init(_ job: UnownedJob, on executor: UnownedTaskExecutor) {
            self.job = job
            self.executor = executor
        }

        override func run() { job.runSynchronously(on: executor) }
    }

    private let ready = FloorMailbox()
    private let queue = DispatchQueue(label: "floor")

    func enqueue(_ job: consuming ExecutorJob) { schedule(Job(UnownedJob(job), on: asUnownedTaskExecutor())) }

    fileprivate func schedule(_ item: FloorItem) { if ready.push(item) { queue.async { self.work() } } }

    private func work() {
        repeat {
            for item in ready.takeAll(FloorItem.self) { item.run() }
            if ready.isEmpty { spin() }
        } while !ready.becomeIdle()
    }

    /// For as long as a worker of Conclave.
    private func spin() {
        let end = DispatchTime.now() + .microseconds(50)
        var checks = 0
        while ready.isEmpty, DispatchTime.now() < end {
            checks += 1
            if checks % 64 == 0 { sched_yield() }
        }
    }
}

final class FloorActor: FloorItem, @unchecked Sendable {
    // SAFETY: constant or atomic, and so is `Request`.
    private final class Request: FloorItem, @unchecked Sendable {
        let value: Int
        let key: Int
        let caller: UnsafeContinuation<Int, Never>

        init(_ value: Int, key: Int, _ caller: UnsafeContinuation<Int, Never>) {
            self.value = value
            self.key = key
            self.caller = caller
        }
    }

    private enum Handler {
        case synchronous((Request) -> Void)
        case awaiting(@Sendable (Int) async -> Int)
    }

    private let mailbox = FloorMailbox()
    private let worker: FloorWorker
    private let handler: Handler

    private init(_ worker: FloorWorker, _ handler: Handler) {
        self.worker = worker
        self.handler = handler
    }

    static func answering(_ worker: FloorWorker) -> FloorActor {
        FloorActor(worker, .synchronous { $0.caller.resume(returning: $0.value + 1) })
    }

    static func routing(_ worker: FloorWorker, to actors: [FloorActor]) -> FloorActor {
        FloorActor(worker, .synchronous { actors[$0.key % actors.count].send($0) })
    }

    static func awaiting(_ worker: FloorWorker, _ answer: @escaping @Sendable (Int) async -> Int) -> FloorActor {
        FloorActor(worker, .awaiting(answer))
    }

    func ask(_ value: Int, key: Int = 0) async -> Int {
        await withUnsafeContinuation { send(Request(value, key: key, $0)) }
    }

    private func send(_ request: Request) { if mailbox.push(request) { worker.schedule(self) } }

    fileprivate override func run() {
        switch handler {
        case .synchronous(let handle):
            for request in mailbox.takeAll(Request.self) { handle(request) }
            if !mailbox.becomeIdle() { worker.schedule(self) }
        case .awaiting(let answer):
            Task.detached(executorPreference: worker) { [self] in
                repeat {
                    for request in mailbox.takeAll(Request.self) {
                        request.caller.resume(returning: await answer(request.value))
                    }
                } while !mailbox.becomeIdle()
            }
        }
    }
}
