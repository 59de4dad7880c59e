// Runs the callers of a load, and times them.

import Dispatch

/// Nanoseconds on a clock that all processes of this machine share.
func now() -> UInt64 { DispatchTime.now().uptimeNanoseconds }

func secondsSince(_ start: UInt64) -> Double { Double(now() - start) / 1e9 }

/// Runs `count` tasks at once, and adds their results.
func sum(of count: Int, _ work: @escaping @Sendable (_ number: Int) async throws -> Int) async throws -> Int {
    try await withThrowingTaskGroup(of: Int.self) { group in
        for number in 0..<count { group.addTask { try await work(number) } }
        return try await group.reduce(0, +)
    }
}

/// Runs `work` for the given time. It returns how many operations it completed.
func rate(milliseconds: Int, _ work: (_ end: UInt64) async throws -> Int) async throws -> Figures {
    let start = now()
    let count = try await work(start + UInt64(milliseconds) * 1_000_000)
    return ["count": Double(count), "seconds": secondsSince(start)]
}

/// Lets each caller repeat a request. Returns how many they completed.
func repeating(
    _ callers: Int,
    until end: UInt64,
    _ request: @escaping @Sendable (inout QuickRandom) async throws -> Void
) async throws -> Int {
    try await sum(of: callers) { _ in
        var random = QuickRandom()
        var count = 0
        while now() < end {
            try await request(&random)
            count += 1
        }
        return count
    }
}

/// Xorshift. The system's generator makes a system call for each number.
struct QuickRandom: RandomNumberGenerator {
    private var state = UInt64.random(in: 1 ... .max)

    mutating func next() -> UInt64 {
        state ^= state << 13
        state ^= state >> 7
        state ^= state << 17
        return state
    }
}
