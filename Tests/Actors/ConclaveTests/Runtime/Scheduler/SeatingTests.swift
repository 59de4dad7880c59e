import ConclaveTestSupport
import Testing

@testable import Conclave

@Suite(.admitted(.alone)) struct SeatingTests {
    /// The threads of a scheduler. Each step is one section under the scheduler's lock.
    private struct World: Hashable {
        enum Thread {
            case none, searching, inHandler, blocking, afterBatch, sharing, waiting
        }

        static let budget = 2
        static let abandonedLimit = 1

        var seating: Seating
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

        func after(_ step: (inout World, inout Seating) -> Void) -> World {
            var world = self
            var seating = seating
            step(&world, &seating)
            world.reserved -= seating.takeFreedReservations()
            world.seating = seating
            return world
        }

        var next: [World] {
            let wakes = [nil, 0].map { preferred in
                after { world, seating in
                    guard let (seat, hasThread) = seating.wake(preferring: preferred) else { return }
                    #expect(world.threads[seat] == (hasThread ? .waiting : .none))
                    if hasThread { world.signalled.insert(seat) } else { world.threads[seat] = .searching }
                }
            }
            return wakes + seating.seats.indices.flatMap { ownSteps($0) + watchdogSteps($0) }
        }

        private func ownSteps(_ seat: Int) -> [World] {
            func go(_ thread: Thread, _ step: (inout World, inout Seating) -> Bool = { _, _ in true }) -> World {
                after { if step(&$0, &$1) { $0.threads[seat] = thread } }
            }
            switch threads[seat] {
            case .none: return []
            case .searching:
                let parks = go(.waiting) { world, seating in
                    world.mustCheckIn.remove(seat)
                    seating.park(seat)
                    return true
                }
                return [go(.inHandler), parks]
            case .inHandler:
                let blocks = go(.blocking) { world, seating in
                    guard world.reserve() else { return false }
                    seating.block(seat)
                    return true
                }
                let traps = go(.none) { world, seating in
                    world.mustCheckIn.remove(seat)
                    seating.lose(seat)
                    return true
                }
                return [go(.afterBatch), blocks, traps]
            case .blocking:
                return [
                    go(.inHandler) { world, seating in
                        if seating.unblock(seat) { world.mustCheckIn.insert(seat) }
                        return true
                    }
                ]
            case .afterBatch:
                guard mustCheckIn.contains(seat) else { return [go(.searching)] }
                return [
                    after { world, seating in
                        world.mustCheckIn.remove(seat)
                        world.threads[seat] = seating.resume(seat) ? .sharing : .searching
                    }
                ]
            case .sharing: return [after { $0.threads[seat] = $1.retire(seat) ? .waiting : .searching }]
            case .waiting:
                return [
                    go(.searching) { world, _ in world.signalled.remove(seat) != nil },
                    go(.searching) { $1.unpark(seat) },
                    go(.none) { $1.leave(seat) },
                ]
            }
        }

        private func watchdogSteps(_ seat: Int) -> [World] {
            var steps: [World] = []
            // Where threads cannot be observed, a worker may be replaced after its batch.
            if seating[seat] == .running, [.inHandler, .afterBatch, .searching].contains(threads[seat]) {
                steps.append(
                    after { world, seating in
                        if seating.replace(seat, reserve: { world.reserve() }) { world.mustCheckIn.insert(seat) }
                    }
                )
            }
            if [.inHandler, .blocking].contains(threads[seat]) {
                steps.append(
                    after { world, seating in
                        let isDone = seating.abandon(seat, limit: Self.abandonedLimit) { world.reserve() }
                        if isDone { world.mustCheckIn.insert(seat) }
                    }
                )
            }
            return steps
        }

        var violation: String? {
            let seats = seating.seats
            let all = seats.indices
            if seating.awake != seats.count(where: { $0 == .running }) { return "the count of awake seats is wrong" }
            if seating.parked.sorted() != all.filter({ seats[$0] == .parked }) { return "the parked list is wrong" }
            if reserved != seating.reserving.count { return "a reservation is lost or freed twice" }
            if seating.abandonedCount > Self.abandonedLimit { return "too many threads are abandoned" }
            if seats.count > seating.workerCount + Self.budget { return "there are more seats than threads" }
            if seating.awake > seating.workerCount + reserved { return "a surplus thread has no reservation" }
            for seat in all {
                let isKept = [.blocked, .stuck, .abandoned].contains(seats[seat])
                let isReserving = seating.reserving.contains(seat)
                let willRelease = mustCheckIn.contains(seat) || [.blocking, .sharing].contains(threads[seat])
                if isKept, !isReserving { return "a handler keeps a thread without a reservation" }
                if isReserving, !willRelease { return "nothing will free a reservation" }
                if (seats[seat] == .absent) != (threads[seat] == .none) { return "a seat and its thread disagree" }
                if threads[seat] == .waiting, (seats[seat] == .parked) == signalled.contains(seat) {
                    return "a wake-up is lost"
                }
            }
            return seating.isVacant == all.allSatisfy { [.absent, .abandoned].contains(seats[$0]) } ? nil : "vacancy"
        }
    }

    @Test("the seats stay consistent in every interleaving of workers and the watchdog", arguments: [1, 2])
    func interleavings(workers: Int) {
        var violations: Set<String> = []
        var seen: Set<Seating.Occupancy> = []
        _ = explore(from: World(seating: Seating(workerCount: workers))) { world in
            seen.formUnion(world.seating.seats)
            guard let violation = world.violation else { return world.next }
            violations.insert(violation)
            return []
        }
        #expect(violations == [])
        #expect(seen.count == 6)
    }

    @Test("a shutdown waits for an actor's own thread, unless its code was abandoned")
    func ownThreads() {
        var seating = Seating(workerCount: 1)
        seating.beginOwnThread()
        seating.beginOwnThread()
        let results = [8, 16].map { seating.abandonOwnThread($0, limit: 1) }
        #expect(results == [true, false])
        #expect(!seating.isVacant)
        seating.endOwnThread(16)
        #expect(seating.isVacant && seating.threadCount == 1)
        seating.endOwnThread(8)
        #expect(seating.abandonedCount == 0 && seating.threadCount == 0)
    }
}
