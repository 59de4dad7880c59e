// Native threads: the kernel runs them, and they share all memory.

extension Approach {
    static let threads = Approach(
        name: "threads",
        heading: "Kernel threads",
        about: """
            A thread runs ordinary sequential code, and can block without stopping the others. Use about as many \
            threads as there are cores. Each needs a stack and a place in the kernel's scheduler. Nothing stops two \
            threads from changing the same memory, so shared state needs a lock or another approach.
            """,
        sum: { job in
            try onThreads(job.parts(processorCount)) { part in job.sum(of: part) }.reduce(0, +)
        },
        transfer: nil,
        converse: { job in
            // Each conversation has a thread, which sleeps until its next message. Its state is a local variable.
            let lines = (0..<job.count).map { _ in (messages: BlockingQueue<Int>(), answers: BlockingQueue<Int>()) }
            let threads = try lines.map { messages, answers in
                try NativeThread(stackSizeBytes: 64 << 10) {
                    var state = 0
                    for _ in 0..<Conversations.rounds {
                        state = Conversations.reply(to: messages.take(), state: state)
                        answers.add(state)
                    }
                }
            }
            var last: [Int] = []
            for round in 0..<Conversations.rounds {
                for (number, line) in lines.enumerated() { line.messages.add(job.message(to: number, round: round)) }
                last = lines.map { $0.answers.take() }
            }
            for thread in threads { thread.join() }
            return last
        },
        file: #filePath
    )
}
