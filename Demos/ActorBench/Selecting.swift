// A task that only selects, so that nothing hides the cost of the call.

import Conclave

extension Benchmark {
    static let selectKept = Benchmark(
        name: "select",
        title: "values that a task selects from two channels, with cases that it keeps",
        operations: 4_000_000,
        granularity: 2,
        contenders: [.conclave { try await selecting($0, isInline: false) }],
        remark: "only Conclave has select"
    )

    static let selectInline = Benchmark(
        name: "select-inline",
        title: "values that a task selects from two channels, with cases that are written in the call",
        operations: 600_000,
        granularity: 2,
        contenders: [.conclave { try await selecting($0, isInline: true) }],
        remark: "only Conclave has select"
    )
}

private func selecting(_ count: Int, isInline: Bool) async throws -> Double {
    let first = Channel<Int>(capacity: 256)
    let second = Channel<Int>(capacity: 256)
    return try await rate(count) {
        try await withThrowingTaskGroup(of: Void.self) { group in
            for channel in [first, second] {
                group.addTask {
                    for _ in 0..<count / 2 { try await channel.send(1) }
                    channel.close()
                }
            }
            var sum = 0
            if isInline {
                while let one = try await select([.receive(from: first) { $0 }, .receive(from: second) { $0 }]) {
                    sum += one
                }
            } else {
                let cases: [SelectCase<Int>] = [.receive(from: first) { $0 }, .receive(from: second) { $0 }]
                while let one = try await select(cases) { sum += one }
            }
            precondition(sum == count, "a value was lost")
        }
    }
}
