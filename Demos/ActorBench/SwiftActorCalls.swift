// An asynchronous handler that uses a Swift actor, as it might use a cache.

import Conclave

extension Benchmark {
    static let callSwiftActor = Benchmark(
        name: "call-swift-actor",
        title: "calls of an idle Swift actor by one handler",
        operations: 200_000,
        contenders: [.conclave { try await callFromHandler($0) }],
        remark: "only Conclave has handlers"
    )
}

private actor Cache {
    private var hits = 0

    func hit() -> Int {
        hits += 1
        return hits
    }
}

private struct CacheUser: AsyncBehavior {
    let calls: Int

    mutating func receive(_ reply: consuming Reply<Int>, _ context: borrowing Context<Reply<Int>>) async {
        let cache = Cache()
        var hits = 0
        for _ in 0..<calls {
            hits = await cache.hit()
            // The compiler would otherwise let the loop stay on the Swift actor.
            if Task.isCancelled { return }
        }
        reply(hits)
    }
}

private func callFromHandler(_ count: Int) async throws -> Double {
    try await withSystem { system in
        let user = try system.spawn { CacheUser(calls: count) }
        return try await rate(count) {
            let hits = try await user.ask(timeout: .seconds(600)) { $0 }
            precondition(hits == count, "a call is missing")
        }
    }
}
