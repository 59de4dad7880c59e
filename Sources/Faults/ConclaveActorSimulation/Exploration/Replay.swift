/// All that determines one run of an exploration, apart from its body. As text, it is the code in a failure's report.
///
/// The text has up to four lists, separated by dots, of numbers in base 36, separated by hyphens: the seed with the
/// batch and the steps of the story; the faults; the choices; the strategy. A colon and the fingerprint follow.
struct Replay: CustomStringConvertible {
    /// With more choices than this, the code of a strategy is used, which is short.
    static let choiceLimit = 30
    /// No step, count or batch is larger, so that no sum overflows.
    private static let numberLimit = UInt64(Int32.max)

    let seed: UInt64
    let batch: Int
    var firstStoryStep = 0
    var livelockStep: Int?
    let faults: [Decision]
    /// See `ExploredSchedule.choices`. Empty if there is a strategy.
    var choices: [Int: Int] = [:]
    var strategy: Strategy.Source?
    /// The `ExploredRun.fingerprint` of the recorded run, which has failed.
    var fingerprint: UInt32 = 0

    init(seed: UInt64, batch: Int, faults: [Decision]) {
        self.seed = seed
        self.batch = batch
        self.faults = faults
    }

    /// Nil unless the text has the form of `description`.
    init?(_ code: String) {
        let halves = code.split(separator: ":", omittingEmptySubsequences: false)
        guard halves.count == 2, let fingerprint = UInt32(halves[1], radix: 36) else { return nil }
        self.fingerprint = fingerprint
        var lists: [[UInt64]] = []
        for part in halves[0].split(separator: ".", omittingEmptySubsequences: false) {
            let words = part.split(separator: "-")
            let numbers = words.compactMap { UInt64($0, radix: 36) }
            guard numbers.count == words.count, lists.count < 4 else { return nil }
            lists.append(numbers)
        }
        lists += Array(repeating: [], count: 4 - lists.count)
        let head = lists[0] + [0, 0]
        let counts = [head.dropFirst(), lists[2][...], lists[3].dropFirst()].joined()
        guard (2...4).contains(lists[0].count), head[1] > 0, lists[1].count.isMultiple(of: 3),
            lists[2].count.isMultiple(of: 2), lists[3].isEmpty || lists[3].count == 4,
            counts.allSatisfy({ $0 <= Self.numberLimit })
        else { return nil }
        seed = head[0]
        batch = Int(head[1])
        firstStoryStep = Int(head[2])
        livelockStep = head[3] == 0 ? nil : Int(head[3])
        faults = stride(from: 0, to: lists[1].count, by: 3).map { [list = lists[1]] index in
            let lane = Int(truncatingIfNeeded: list[index])
            let time = list[index + 2]
            return .fault(lane: lane, number: Int(truncatingIfNeeded: list[index + 1]), movedTo: time == 0 ? nil : time)
        }
        var position = 0
        for index in stride(from: 0, to: lists[2].count, by: 2) {
            position += Int(lists[2][index])
            choices[position] = Int(lists[2][index + 1])
        }
        guard case let list = lists[3], !list.isEmpty else { return }
        strategy = Strategy.Source(seed: list[0], steps: Int(list[1]), sends: Int(list[2]), isSparse: list[3] != 0)
    }

    var description: String {
        var lists: [[UInt64]] = [[seed, UInt64(batch)], [], [], []]
        if firstStoryStep > 0 || livelockStep != nil {
            lists[0] += [UInt64(firstStoryStep), UInt64(livelockStep ?? 0)]
        }
        for case .fault(let lane, let number, let time) in faults {
            lists[1] += [UInt64(truncatingIfNeeded: lane), UInt64(truncatingIfNeeded: number), time ?? 0]
        }
        var previous = 0
        for (position, value) in choices.sorted(by: { $0.key < $1.key }) {
            lists[2] += [UInt64(position - previous), UInt64(value)]
            previous = position
        }
        if let strategy {
            lists[3] = [strategy.seed, UInt64(strategy.steps), UInt64(strategy.sends), strategy.isSparse ? 1 : 0]
        }
        while lists.last?.isEmpty == true { lists.removeLast() }
        let run = lists.map { $0.map { String($0, radix: 36) }.joined(separator: "-") }.joined(separator: ".")
        return run + ":" + String(fingerprint, radix: 36)
    }

    var story: Story { Story(firstStep: firstStoryStep, livelockStep: livelockStep) }

    var schedule: ExploredSchedule {
        strategy.map { ExploredSchedule($0.strategy, faults: faults) } ?? ExploredSchedule(choices, faults: faults)
    }
}
