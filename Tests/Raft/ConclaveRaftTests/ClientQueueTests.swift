import ConclaveTestSupport
import Testing

@testable import ConclaveRaft

@Suite(.admitted(.computing)) struct ClientQueueTests {
    /// Submits requests together, with a timeout of 10,000, to a machine that takes `workTime` for each.
    private func burst(of count: UInt64, workTime: UInt64) -> (lastEnd: UInt64, refusedCount: Int) {
        var queue = ClientQueue(limit: 256)
        var running = (0..<count).filter { queue.add($0, timeout: 10_000, at: 0, workTime: nil) }
        var now: UInt64 = 0
        var refusedCount = 0
        while !running.isEmpty {
            now += workTime
            queue.remove(running.removeFirst(), at: now)
            while let (id, starts) = queue.next(at: now, workTime: workTime) {
                if starts { running.append(id) } else { refusedCount += 1 }
            }
        }
        return (now, refusedCount)
    }

    @Test("a burst that fits into nine tenths of its timeout runs whole", .proves("overload-2"), arguments: [10, 1000])
    func fittingBurst(workTime: UInt64) { #expect(burst(of: 8999 / workTime, workTime: workTime).refusedCount == 0) }

    @Test("a fitting burst needs one more round trip than its measurement", .proves("overload-2"))
    func roundTrips() {
        var queue = ClientQueue(limit: 256)
        let first = (0..<100).filter { queue.add($0, timeout: 1000, at: 0, workTime: nil) }
        for id in first { queue.remove(id, at: 180) }
        let second = AnyIterator { queue.next(at: 180, workTime: 4) }.count { $0.starts }
        #expect(first.count + second == 100)
    }

    @Test("each command that starts ends before its timeout", .proves("overload-1"), arguments: [10, 100, 700])
    func overload(workTime: UInt64) {
        let (lastEnd, refusedCount) = burst(of: 2000, workTime: workTime)
        #expect((9000...10_000).contains(lastEnd))
        #expect(refusedCount == 2000 - Int(lastEnd / workTime))
    }
}
