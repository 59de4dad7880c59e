import ConclaveTestSupport
import Synchronization
import Testing

@Suite(.admitted(.computing)) struct SuiteAdmissionTests {
    private static let runningCases = Atomic(0)

    @Test("suites beyond the limit wait, and start in the order of their names")
    func limit() {
        var queue = AdmissionQueue<Int>(limit: 2)
        #expect(queue.add(1, named: "a", demand: .computing) == [1])
        #expect(queue.add(2, named: "b", demand: .computing) == [2])
        #expect(queue.add(4, named: "d", demand: .computing) == [])
        #expect(queue.add(3, named: "c", demand: .computing) == [])
        #expect(queue.finish(.computing) == [3])
        #expect(queue.finish(.computing) == [4])
    }

    @Test("no suite starts while one waits to run alone, or runs alone")
    func alone() {
        var queue = AdmissionQueue<Int>(limit: 4)
        #expect(queue.add(1, named: "a", demand: .computing) == [1])
        #expect(queue.add(2, named: "z", demand: .alone) == [])
        #expect(queue.add(3, named: "c", demand: .computing) == [])
        #expect(queue.finish(.computing) == [2])
        #expect(queue.add(4, named: "d", demand: .realTime) == [])
        #expect(queue.finish(.alone) == [4, 3])
    }

    @Test("only computing suites run beside a suite in real time")
    func realTime() {
        var queue = AdmissionQueue<Int>(limit: 4)
        #expect(queue.add(1, named: "a", demand: .realTime) == [1])
        #expect(queue.add(2, named: "b", demand: .realTime) == [])
        #expect(queue.add(3, named: "c", demand: .computing) == [3])
        #expect(queue.finish(.computing) == [])
        #expect(queue.finish(.realTime) == [2])
    }

    @Test("the cases of an admitted suite run one at a time", arguments: 1...4)
    func oneCaseAtATime(_: Int) async {
        // Relaxed: the count guards no other memory.
        let others = Self.runningCases.add(1, ordering: .relaxed).oldValue
        for _ in 1...100 { await Task.yield() }
        Self.runningCases.subtract(1, ordering: .relaxed)
        #expect(others == 0)
    }

    @Test("a computing suite has an executor of its own")
    func ownExecutor() {
        let hasExecutor = withUnsafeCurrentTask { $0?.unownedTaskExecutor != nil }
        #expect(hasExecutor)
    }
}
