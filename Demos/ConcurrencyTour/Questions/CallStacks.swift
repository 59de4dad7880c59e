// The memory of an idle thread, task and actor.

import Conclave
import Foundation

extension Question {
    static let callStacks = Question(
        name: "call-stacks",
        text: "How much memory does an idle thread, task or actor use?",
        heading: "Kernel threads",
        measure: { size in
            let counts = [10, 1_000, 10_000].filter { $0 <= size.conversations }
            let cases = Idler.allCases.flatMap { idler in counts.map { (idler, count: $0) } }
            let results = try await medians(of: cases) { idler, count in
                let bytes = try await Part.idleMemory.start(idler.rawValue, "\(count)").split(separator: " ")
                return bytes.compactMap { Double($0) }.map { $0 / 1_000 / Double(count) }
            }
            let rows = zip(cases, results).map { item, kilobytes in
                Finding.Row(
                    name: "\(item.count) \(item.0.rawValue)s",
                    values: kilobytes.map { Finding.Value(amount: $0, unit: "kB") }
                )
            }
            // The last count is the largest, so the fixed costs of the process hardly matter there.
            let most = zip(cases, results).filter { $0.0.count == counts.last }
            let thread = most[0].1
            let touched = most.map { (name: "\($0.0.0.article) \($0.0.0.rawValue)", amount: $0.1[1]) }
            return Finding(
                columns: ["Idle", "Reserved for each", "Memory in use"] + (thread.count > 2 ? ["Page tables"] : []),
                rows: rows,
                answer: """
                    A stack cannot move, so each thread reserves address space for its deepest possible chain of \
                    calls: \(number(thread[0])) kB for each of \(counts.last ?? 0) threads. But it uses memory only \
                    for the part of the stack that it has touched. Memory in use for each: \(ranking(touched, "kB")). \
                    The fixed costs of the process are included, so the rows with the largest counts are the most \
                    exact.
                    """
            )
        },
        file: #filePath
    )
}

extension Part {
    /// Starts idle threads, tasks or actors. Returns the process's memory growth in bytes: reserved,
    /// touched and, on Linux, page tables.
    static let idleMemory = Part(
        name: "idle-memory",
        work: .alone { arguments in
            guard arguments.count == 2, let idler = Idler(rawValue: arguments[0]), let count = Int(arguments[1]) else {
                throw PartError(description: "idle-memory takes a kind and a number")
            }
            let before = processMemory()
            try idler.start(count)
            return zip(processMemory(), before).map { "\($0 - $1)" }.joined(separator: " ")
        }
    )
}

/// Runs once, then waits until the process exits.
private enum Idler: String, CaseIterable {
    case thread, task, actor

    var article: String { self == .actor ? "an" : "a" }

    /// Returns when all have run.
    func start(_ count: Int) throws {
        let hasRun = DispatchSemaphore(value: 0)
        switch self {
        case .thread:
            for _ in 0..<count {
                _ = try NativeThread(stackSizeBytes: usualStackSizeBytes()) {
                    hasRun.signal()
                    while true { pause() }
                }
            }
        case .task:
            for _ in 0..<count {
                Task {
                    await withUnsafeContinuation { (_: UnsafeContinuation<Void, Never>) in _ = hasRun.signal() }
                }
            }
        case .actor:
            let system = ActorSystem("idle")
            for _ in 0..<count { try system.spawn { IdleActor(hasRun: hasRun) }.send(()) }
        }
        for _ in 0..<count { hasRun.wait() }
    }
}

private struct IdleActor: Behavior {
    let hasRun: DispatchSemaphore
    mutating func receive(_ message: consuming Void, _ context: borrowing Context<Void>) { hasRun.signal() }
}

/// The size of a thread's stack if the program does not choose one.
private func usualStackSizeBytes() -> Int {
    withUnsafeTemporaryAllocation(of: pthread_attr_t.self, capacity: 1) { attributes in
        pthread_attr_init(attributes.baseAddress!)
        defer { pthread_attr_destroy(attributes.baseAddress!) }
        var size = 0
        pthread_attr_getstacksize(attributes.baseAddress!, &size)
        return size
    }
}
