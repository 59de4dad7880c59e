import ConclaveTestSupport
import Testing

@testable import Conclave

@Suite(.admitted(.alone)) struct WorkerStatesTests {
    /// The threads of a scheduler. Each step is one section under the scheduler's lock.
    private struct World: Hashable {
        enum Thread {
            case none, searching, inHandler, blocking, afterBatch, sharing, waiting
        }

        static let budget = 2
        static let abandonedLimit = 1

        var workerStates: WorkerStates
        var threads: [Thread] = Array(repeating: .none, count: 4)
        var mustCheckIn: Set<Int> = []
        /// Parked threads that another thread is waking.
        var signalled: Set<Int> = []
        var reserved = 0

        mutating func reserve() -> Bool {
            guard reserved < Self.budget else { return false }
            reserved += 1
            return true
        }

        func after(_ step: (inout World, inout WorkerStates) -> Void) -> World {
            var world = self
            var workerStates = workerStates
            step(&world, &workerStates)
            world.reserved -= workerStates.takeFreedReservations()
            world.workerStates = workerStates
            return world
        }

        var next: [World] {
            let wakes = [nil, 0].map { preferred in
                after { world, workerStates in
                    guard let (slot, hasThread) = workerStates.wake(preferring: preferred) else { return }
                    #expect(world.threads[slot] == (hasThread ? .waiting : .none))
                    if hasThread { world.signalled.insert(slot) } else { world.threads[slot] = .searching }
                }
            }
            return wakes + workerStates.workerSlots.indices.flatMap { ownSteps($0) + watchdogSteps($0) }
        }

        private func ownSteps(_ slot: Int) -> [World] {
            func go(_ thread: Thread, _ step: (inout World, inout WorkerStates) -> Bool = { _, _ in true }) -> World {
                after { if step(&$0, &$1) { $0.threads[slot] = thread } }
            }
            switch threads[slot] {
            case .none: return []
            case .searching:
                let parks = go(.waiting) { world, workerStates in
                    world.mustCheckIn.remove(slot)
                    workerStates.park(slot)
                    return true
                }
                return [go(.inHandler), parks]
            case .inHandler:
                let blocks = go(.blocking) { world, workerStates in
                    guard world.reserve() else { return false }
                    workerStates.block(slot)
                    return true
                }
                let traps = go(.none) { world, workerStates in
                    world.mustCheckIn.remove(slot)
                    workerStates.lose(slot)
                    return true
                }
                return [go(.afterBatch), blocks, traps]
            case .blocking:
                return [
                    go(.inHandler) { world, workerStates in
                        if workerStates.unblock(slot) { world.mustCheckIn.insert(slot) }
                        return true
                    }
                ]
            case .afterBatch:
                guard mustCheckIn.contains(slot) else { return [go(.searching)] }
                return [
                    after { world, workerStates in
                        world.mustCheckIn.remove(slot)
                        world.threads[slot] = workerStates.resume(slot) ? .sharing : .searching
                    }
                ]
            case .sharing: return [after { $0.threads[slot] = $1.retire(slot) ? .waiting : .searching }]
            case .waiting:
                return [
                    go(.searching) { world, _ in world.signalled.remove(slot) != nil },
                    go(.searching) { $1.unpark(slot) },
                    go(.none) { $1.leave(slot) },
                ]
            }
        }

        private func watchdogSteps(_ slot: Int) -> [World] {
            var steps: [World] = []
            // Where threads cannot be observed, a worker may be replaced after its batch.
            if workerStates[slot] == .running, [.inHandler, .afterBatch, .searching].contains(threads[slot]) {
                steps.append(
                    after { world, workerStates in
                        if workerStates.replace(slot, reserve: { world.reserve() }) { world.mustCheckIn.insert(slot) }
                    }
                )
            }
            if [.inHandler, .blocking].contains(threads[slot]) {
                steps.append(
                    after { world, workerStates in
                        let isDone = workerStates.abandon(slot, limit: Self.abandonedLimit) { world.reserve() }
                        if isDone { world.mustCheckIn.insert(slot) }
                    }
                )
            }
            return steps
        }

        var violation: String? {
            let workerSlots = workerStates.workerSlots
            let all = workerSlots.indices
            if workerStates.awake != workerSlots.count(where: { $0 == .running }) {
                return "the count of awake slots is wrong"
            }
            if workerStates.parked.sorted() != all.filter({ workerSlots[$0] == .parked }) {
                return "the parked list is wrong"
            }
            if reserved != workerStates.reserving.count { return "a reservation is lost or freed twice" }
            if workerStates.abandonedCount > Self.abandonedLimit { return "too many threads are abandoned" }
            if workerSlots.count > workerStates.workerCount + Self.budget { return "there are more slots than threads" }
            if workerStates.awake > workerStates.workerCount + reserved { return "a surplus thread has no reservation" }
            for slot in all {
                let isKept = [.blocked, .stuck, .abandoned].contains(workerSlots[slot])
                let isReserving = workerStates.reserving.contains(slot)
                let willRelease = mustCheckIn.contains(slot) || [.blocking, .sharing].contains(threads[slot])
                if isKept, !isReserving { return "a handler keeps a thread without a reservation" }
                if isReserving, !willRelease { return "nothing will free a reservation" }
                if (workerSlots[slot] == .absent) != (threads[slot] == .none) {
                    return "a slot and its thread disagree"
                }
                if threads[slot] == .waiting, (workerSlots[slot] == .parked) == signalled.contains(slot) {
                    return "a wake-up is lost"
                }
            }
            return workerStates.isVacant == all.allSatisfy { [.absent, .abandoned].contains(workerSlots[$0]) }
                ? nil : "vacancy"
        }
    }

    @Test(
        "the slots stay consistent in every interleaving of workers and the watchdog",
        arguments: testSize(quick: [1], full: [1, 2])
    )
    func interleavings(workers: Int) {
        var violations: Set<String> = []
        var seen: Set<WorkerStates.Occupancy> = []
        _ = explore(from: World(workerStates: WorkerStates(workerCount: workers))) { world in
            seen.formUnion(world.workerStates.workerSlots)
            guard let violation = world.violation else { return world.next }
            violations.insert(violation)
            return []
        }
        #expect(violations == [])
        #expect(seen.count == 6)
    }

    @Test("a shutdown waits for an actor's own thread, unless its code was abandoned")
    func ownThreads() {
        var workerStates = WorkerStates(workerCount: 1)
        workerStates.beginOwnThread()
        workerStates.beginOwnThread()
        let results = [8, 16].map { workerStates.abandonOwnThread($0, limit: 1) }
        #expect(results == [true, false])
        #expect(!workerStates.isVacant)
        workerStates.endOwnThread(16)
        #expect(workerStates.isVacant && workerStates.threadCount == 1)
        workerStates.endOwnThread(8)
        #expect(workerStates.abandonedCount == 0 && workerStates.threadCount == 0)
    }
}
