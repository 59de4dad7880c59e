// Condition variables: a thread sleeps until a predicate holds.

import Foundation

extension Approach {
    static let conditionVariables = Approach(
        name: "condition-variables",
        heading: "Locks and waiting",
        about: """
            A thread that waits for a condition sleeps until another thread signals a change. Use condition variables \
            for queues between threads. If a change is not signalled, the thread stays asleep, and the compiler does \
            not catch that.
            """,
        sum: nil,
        transfer: nil,
        converse: { job in
            // A few threads serve all conversations. A conversation is only its state, which travels with the message.
            let requests = BlockingQueue<(number: Int, message: Int, state: Int)?>()
            let answers = BlockingQueue<(number: Int, state: Int)>()
            let threads = try (0..<processorCount).map { _ in
                try NativeThread {
                    while let (number, message, state) = requests.take() {
                        answers.add((number, Conversations.reply(to: message, state: state)))
                    }
                }
            }
            var states = Array(repeating: 0, count: job.count)
            for round in 0..<Conversations.rounds {
                for (number, state) in states.enumerated() {
                    requests.add((number, job.message(to: number, round: round), state))
                }
                for _ in states.indices {
                    let (number, state) = answers.take()
                    states[number] = state
                }
            }
            for _ in threads { requests.add(nil) }
            for thread in threads { thread.join() }
            return states
        },
        file: #filePath
    )
}

/// A queue between threads.
// SAFETY: `elements` and `first` are only accessed under the condition's lock.
final class BlockingQueue<Element: Sendable>: @unchecked Sendable {
    private let condition = NSCondition()
    private var elements: [Element] = []
    /// The index of the next element to take.
    private var first = 0

    func add(_ element: Element) {
        condition.lock()
        elements.append(element)
        condition.unlock()
        condition.signal()
    }

    /// Sleeps while the queue is empty, then takes the oldest element.
    func take() -> Element {
        condition.lock()
        defer { condition.unlock() }
        // Loops because another thread may take the element first.
        while first == elements.count { condition.wait() }
        defer {
            first += 1
            if first == elements.count {
                elements.removeAll(keepingCapacity: true)
                first = 0
            }
        }
        return elements[first]
    }
}
