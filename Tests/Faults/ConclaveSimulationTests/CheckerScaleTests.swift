import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveLinearizability

/// Limits on steps and on configurations stand in for time and memory.
@Suite(.admitted(.computing)) struct CheckerScaleTests {
    private func sequential<Model>(key: String = "k", from start: Int = 0, _ calls: [(Model.Call, Model.Answer)])
        -> [RecordedOperation<Model>]
    {
        calls.enumerated().map { index, call in
            let time = UInt64(start + 2 * index)
            return RecordedOperation(
                client: 0,
                key: key,
                call: call.0,
                invoked: time,
                outcome: .answered(call.1, at: time + 1)
            )
        }
    }

    private func violation<Model>(_ verdict: LinearizabilityVerdict<Model>) -> LinearizabilityViolation<Model>? {
        if case .violation(let violation) = verdict { violation } else { nil }
    }

    /// Forty additions with an unknown outcome, and a read of a sum that they cannot have.
    private func hardKey(_ key: String) -> [RecordedOperation<CounterModel>] {
        let additions = (0..<40).map {
            RecordedOperation<CounterModel>(client: $0, key: key, call: .add(-2 << $0), invoked: 0, outcome: .unknown)
        }
        return additions + sequential(key: key, [(.read, 1)])
    }

    @Test("unknown writes cost steps in proportion, also with a late violation", arguments: [5, 1_000_000])
    func unknownWrites(values: Int) throws {
        var random = TestRandom(seed: 1)
        let generator = HistoryGenerator.register(clients: 5, keys: 1, values: values, unknownPerMille: 10)
        var history = generator.history(operations: 3000, &random)
        let checker = LinearizabilityChecker(RegisterModel(), limits: .init(steps: 3_000_000, configurations: 50_000))
        #expect(checker.check(history).isPass)
        // A stale read.
        let end: [RecordedOperation<RegisterModel>] = sequential(
            key: "key-0",
            from: 100_000,
            [
                (.write("old"), .done), (.read, .value("old")), (.write("old"), .done), (.delete, .done),
                (.read, .value("old")),
            ]
        )
        history.operations += end
        let found = try #require(violation(checker.check(history)))
        #expect(found.culprit == 3004)
        #expect(found.order.count > 2900)
    }

    @Test("fifty clients that append to one key are decided")
    func overlappingAppends() throws {
        var random = TestRandom(seed: 1)
        let generator = HistoryGenerator(model: JepsenModel(), clients: 50, keys: 1) { random in
            let kind = random.below(20)
            let text = "x\(random.below(1 << 30))y"
            return kind < 9 ? .get : kind < 19 ? .append(text) : .register(.write(text))
        }
        var history = generator.history(operations: 400, &random)
        let checker = LinearizabilityChecker(JepsenModel(), limits: .init(steps: 1_000_000))
        #expect(checker.check(history).isPass)
        let get = try #require(history.operations[..<350].lastIndex { $0.call == .get })
        history.operations[get].outcome = .answered(.value(""), at: history.operations[get].returned ?? 0)
        #expect(violation(checker.check(history))?.culprit == get)
    }

    @Test("the search keeps few states of a user's model, and computes the others again")
    func fewStates() throws {
        // The first two calls overlap, and only the last one shows their order.
        var operations: [RecordedOperation<CountedModel>] = sequential((0..<1000).map { ($0, 0) } + [(-1, 1)])
        operations[1].invoked = 0
        let model = CountedModel()
        let search = DepthFirstSearch(ModelRules(model, operations), isBrief: false)
        guard case .found(let order) = search.run(until: .max, capacity: .max) else { throw CancellationError() }
        #expect(order.prefix(3) == [1, 0, 2])
        let fresh = CountedModel()
        operations[1000].outcome = .answered(0, at: 2001)
        #expect(LinearizabilityChecker(fresh).check(History(operations)).isPass)
        #expect(fresh.counts.most < 200)
    }

    @Test("the report and the page of a long list are short, and show the culprit")
    func longReport() throws {
        var operations: [RecordedOperation<ListModel>] = sequential(
            (0..<1000).map { (.append("\($0)"), .count($0 + 1)) }
        )
        let answer = ListModel.Answer.elements((1..<1000).map { "\($0)" })
        operations.append(
            RecordedOperation(client: 1, key: "k", call: .read, invoked: 9, outcome: .answered(answer, at: 9000))
        )
        let found = try #require(violation(LinearizabilityChecker(ListModel()).check(History(operations))))
        let page = found.timelineHTML
        #expect(found.description.utf8.count < 3000)
        #expect(page.utf8.count < 200_000)
        #expect(page.contains("class=\"culprit\""))
    }

    @Test("a hard key does not hide a violation, and the same one is reported each time")
    func turns() {
        let wrong = Array(repeating: (CounterModel.Call.read, 0), count: 300) + [(.read, 1)]
        let history = History(hardKey("a") + (1...8).flatMap { sequential(key: "b\($0)", wrong) })
        let checker = LinearizabilityChecker(CounterModel(), limits: .init(steps: .max, configurations: .max))
        for _ in 0..<3 { #expect(violation(checker.check(history))?.key == "b1") }
    }

    @Test("hard keys show progress, and keep to their limit over all rounds")
    func progressAndLimit() {
        let reports = Mutex<[CheckProgress]>([])
        var queue = KeyQueue { progress in reports.withLock { $0.append(progress) } }
        let checker = LinearizabilityChecker(CounterModel(), limits: .init(steps: 200_000))
        let history = History(hardKey("a") + hardKey("b"))
        queue.add(KeyCheck.split(history, checker).checks)
        #expect(queue.finish().count == 2)
        let steps = reports.withLock { $0.map(\.steps).max() ?? 0 }
        #expect((200_000...220_000).contains(steps))
    }

    @Test("a composed and a decomposed letter differ, as keys and as values")
    func bytes() {
        let composed = "\u{E9}"
        let decomposed = "e\u{301}"
        func passes(_ operations: [RecordedOperation<RegisterModel>]) -> Bool {
            let verdict = LinearizabilityChecker(RegisterModel()).check(History(operations))
            return verdict.isPass
        }
        #expect(!passes(sequential([(.write(composed), .done), (.read, .value(decomposed))])))
        let swap = RegisterModel.Call.compareAndSet(expected: decomposed, new: "x")
        #expect(passes(sequential([(.write(composed), .done), (swap, .swapped(false)), (.read, .value(composed))])))
        var keys: [RecordedOperation<RegisterModel>] = sequential(
            key: composed,
            [(.write("1"), .done), (.read, .value(nil))]
        )
        keys[1].key = decomposed
        #expect(passes(keys))
        let list: [RecordedOperation<ListModel>] = sequential([
            (.append(composed), .count(1)), (.read, .elements([decomposed])),
        ])
        #expect(!LinearizabilityChecker(ListModel()).check(History(list)).isPass)
        var state: String? = composed
        #expect(RegisterModel().apply(swap, to: &state) == .swapped(false))
        #expect(RegisterModel.Answer.value(composed) != .value(decomposed))
        #expect(ListModel.Call.append(composed) != .append(decomposed))
    }
}

/// Remembers its first call, which the call -1 returns. Counts how many of its states exist at a time.
private struct CountedModel: SequentialModel {
    final class Counts: Sendable {
        let state = Mutex((now: 0, most: 0))
        var most: Int { state.withLock { $0.most } }
    }

    final class State: Hashable, Sendable {
        let first: Int?
        private let counts: Counts

        init(first: Int?, _ counts: Counts) {
            self.first = first
            self.counts = counts
            counts.state.withLock { $0 = ($0.now + 1, max($0.most, $0.now + 1)) }
        }

        deinit { counts.state.withLock { $0.now -= 1 } }

        static func == (left: State, right: State) -> Bool { left.first == right.first }
        func hash(into hasher: inout Hasher) { hasher.combine(first) }
    }

    let counts = Counts()
    var initialState: State { State(first: nil, counts) }

    func apply(_ call: Int, to state: inout State) -> Int {
        state = State(first: state.first ?? call, counts)
        return call == -1 ? state.first ?? 0 : 0
    }
}
