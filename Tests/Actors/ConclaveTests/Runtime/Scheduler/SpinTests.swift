import ConclaveTestSupport
import Testing

@testable import Conclave

@Suite(.admitted(.alone)) struct SpinTests {
    private func spins(in waits: Int, _ backoff: inout SpinBackoff, hasPaid: Bool) -> [Int] {
        (0..<waits).filter { _ in
            guard backoff.allowsSpin() else { return false }
            backoff.record(hasPaid: hasPaid)
            return true
        }
    }

    @Test("a thread whose spins fail hardly ever spins, until one pays")
    func backoff() {
        var backoff = SpinBackoff()
        #expect(spins(in: 1024, &backoff, hasPaid: false) == [0, 1, 3, 7, 15, 31, 63, 127, 255, 511, 767, 1023])
        #expect(spins(in: 300, &backoff, hasPaid: true) == Array(255..<300))
        #expect(spins(in: 4, &backoff, hasPaid: false) == [0, 1, 3])
    }

    @Test("a task that gets quick replies is suspended after the time of a batch", .proves("task-4"))
    func series() {
        var spin = AskSpin()
        let times = (1...12).map { UInt64($0) * BatchLimit.nanoseconds / 5 }
        let suspended = times.indices.filter { !spin.allowsSpin(at: times[$0]) }
        #expect(suspended == [5, 11])
    }

    /// How often a worker offers its processor within ten seconds, if it loses `lost` nanoseconds each time.
    private func offers(losing lost: UInt64) -> Int {
        var breather = Breather()
        var now = UInt64(0)
        var offers = 0
        while now < 10_000_000_000 {
            now += 10_000
            guard breather.isDue(at: now) else { continue }
            now += lost
            breather.record(returnAt: now)
            offers += 1
        }
        return offers
    }

    @Test("a worker offers its processor often, but loses little time to busy threads")
    func breather() {
        #expect(offers(losing: 40_000) == 100_000)
        #expect((100...110).contains(offers(losing: 3_000_000)))
    }

    @Test("the slot takes one item, and only while a worker waits")
    func slot() {
        let slot = SpinSlot()
        let results = [
            slot.offer(WorkItem(bits: 8)), slot.open(), slot.open(), slot.isFilled, slot.offer(WorkItem(bits: 16)),
            slot.isFilled, slot.offer(WorkItem(bits: 24)), slot.open(),
        ]
        #expect(results == [false, true, false, false, true, true, false, false])
        let first = slot.close()
        let isOpen = slot.open()
        let second = slot.close()
        #expect(first?.bits == 16 && isOpen && second == nil)
    }

    @Test("no recent timer is lost or kept, however many follow it")
    func recentTimers() {
        var random = TestRandom.seeded()
        var recent = RecentTimers()
        var heap = TimerHeap()
        var live: [TimerEntry] = []
        for deadline in (1...UInt64(3000)).shuffled(using: &random) {
            live.append(TimerCallback { _ in })
            recent.insert(live[live.count - 1], deadline: deadline) { heap.insert($0, deadline: $0.deadline) }
            guard Bool.random(using: &random) else { continue }
            let entry = live.remove(at: .random(in: live.indices, using: &random))
            let places = [recent.remove(entry), heap.remove(entry), recent.remove(entry)]
            #expect(places == [true, false, false] || places == [false, true, false])
        }
        let count = recent.count + heap.count
        #expect(count == live.count)
        recent.moveAll { heap.insert($0, deadline: $0.deadline) }
        let due = live.compactMap { _ in heap.popDue(at: .max)?.deadline }
        #expect(due == live.map(\.deadline).sorted())
    }

    private static func timer(in shard: UInt8, _ action: @escaping @Sendable () -> Void) -> TimerEntry {
        let timer = TimerCallback { _ in action() }
        timer.timerShard = shard
        return timer
    }

    @Test("timers that are due together fire by deadline, whichever shards hold them")
    func orderAcrossShards() {
        var random = TestRandom.seeded()
        let timers = TimerService(source: DispatchTimeSource())
        let fired = Journal<Int>()
        let start = timers.deadline(after: .seconds(3600))
        for number in (0..<500).shuffled(using: &random) {
            let shard = UInt8.random(in: 0..<UInt8(ThreadState.shardCount), using: &random)
            let timer = Self.timer(in: shard) { fired.note(number) }
            let deadline = start + UInt64(number)
            if number % 2 == 0 {
                timers.add(timer, deadline: deadline)
            } else {
                timers.addTimeout(timer, deadline: deadline)
            }
            if number % 5 == 0 { #expect(timers.cancel(timer)) }
        }
        timers.release()
        #expect(fired.entries == (0..<500).filter { $0 % 5 != 0 })
    }

    @Test("a timeout fires although it was added to another shard while the alarm rang")
    func shardedTimeouts() async {
        let timers = TimerService(source: DispatchTimeSource())
        for round in 0..<1000 {
            let fired = Journal<Int>()
            let shard = UInt8(round % ThreadState.shardCount)
            timers.addTimeout(TimerCallback { _ in fired.note(1) }, deadline: timers.now)
            // Each round adds the second timeout at another moment. No later alarm can make up for a missed one.
            let second = timers.deadline(after: .nanoseconds(round * 200))
            while timers.now < second {}
            timers.addTimeout(Self.timer(in: shard) { fired.note(2) }, deadline: second)
            guard await fired.first(2).count == 2 else { break }
        }
        #expect(timers.all.isEmpty)
        await timers.shutdown()
    }

    @Test("a timeout that is added after the shutdown is reported, so that its ask can end")
    func lateTimeout() {
        let timers = TimerService(source: DispatchTimeSource())
        let fired = Counter()
        #expect(timers.addTimeout(Self.timer(in: 3) { fired.up() }, deadline: .max))
        timers.release()
        #expect(fired.value == 1)
        #expect(!timers.addTimeout(TimerCallback { _ in }, deadline: .max))
        timers.release()
    }
}
