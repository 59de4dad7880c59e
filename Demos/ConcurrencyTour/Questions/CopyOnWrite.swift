// How much memory a forked child copies when it only reads its parent's data: plain values, and objects with reference
// counts.

import Foundation

extension Question {
    static let copyOnWrite = Question(
        name: "copy-on-write",
        text: "How much memory does a forked process copy when it only reads?",
        heading: "Processes",
        measure: { size in
            let nodes = size.transfers
            let numbers = try await Part.copiedMemory.numbers(for: nodes)
            let copied = stride(from: 0, to: numbers.count, by: 2).map { Double(numbers[$0]) / 1e6 }
            let times = stride(from: 1, to: numbers.count, by: 2).map { Double(numbers[$0]) / 1e3 }
            let text = copied.map { "\(number($0)) MB" }
            return Finding(
                columns: ["A forked child visits", "Copied memory", "Time"],
                rows: Walk.allCases.enumerated().map { index, walk in
                    Finding.Row(
                        name: walk.rawValue,
                        values: [
                            Finding.Value(amount: copied[index], unit: "MB"),
                            Finding.Value(amount: times[index], unit: "ms"),
                        ]
                    )
                },
                answer: """
                    A forked child that only read \(number(Double(nodes))) nodes copied \(text[0]) of plain data, \
                    but \(text[1]) of objects. Each visit to an object changes its reference count, and the first \
                    write to a page copies the page. Marking the nodes, as a garbage collector does, copied \(text[2]) \
                    with the marks in the nodes, and \(text[3]) with the marks in a table.
                    """
            )
        },
        file: #filePath
    )
}

/// A way to visit all nodes.
private enum Walk: String, CaseIterable {
    case plain = "Plain data"
    case counted = "Objects with reference counts"
    case marked = "Marks in the nodes"
    case table = "Marks in a table"
}

private struct Node {
    var value: Int
    var isMarked = false
}

private final class Object {
    var value: Int
    var children: (Object?, Object?)

    /// The children of object `n` are `2n + 1` and `2n + 2`.
    init(_ number: Int, of count: Int) {
        value = number
        children = (
            2 * number + 1 < count ? Object(2 * number + 1, of: count) : nil,
            2 * number + 2 < count ? Object(2 * number + 2, of: count) : nil
        )
    }

    /// The sum of all values in this object and below it.
    func sum() -> Int {
        var total = 0
        var waiting = [self]
        while let object = waiting.popLast() {
            total += object.value
            if let child = object.children.0 { waiting.append(child) }
            if let child = object.children.1 { waiting.append(child) }
        }
        return total
    }
}

extension Part {
    /// For each `Walk`, the number of copied bytes and the time in microseconds.
    static let copiedMemory = Part(name: "copied-memory") { count in
        var nodes = (0..<count).map { Node(value: $0) }
        let root = Object(0, of: count)
        return try Walk.allCases.flatMap { walk in
            let results = try MessagePipe<(bytes: Int, microseconds: Int, total: Int)>()
            let child = try ForkedChild {
                let start = ContinuousClock.now
                let faults = pageFaults()
                var total = 0
                switch walk {
                case .plain: for node in nodes { total += node.value }
                case .counted: total = root.sum()
                case .marked:
                    for index in nodes.indices {
                        nodes[index].isMarked = true
                        total += nodes[index].value
                    }
                case .table:
                    var marks = Array(repeating: UInt8(0), count: count / 8 + 1)
                    for index in nodes.indices {
                        marks[index / 8] |= 1 << (index % 8)
                        total += nodes[index].value
                    }
                }
                let bytes = (pageFaults() - faults) * Int(getpagesize())
                results.send([(bytes, Int((ContinuousClock.now - start) / .microseconds(1)), total)])
            }
            var numbers: [Int] = []
            results.receiveAll { bytes, microseconds, total in
                if total == count * (count - 1) / 2 { numbers = [bytes, microseconds] }
            }
            try child.wait()
            guard !numbers.isEmpty else { throw WrongResult(description: "\(walk.rawValue): the sum is wrong") }
            return numbers
        }
    }
}

/// The number of pages that the kernel has copied or added for this process.
private func pageFaults() -> Int {
    var usage = rusage()
    #if canImport(Darwin)
        getrusage(RUSAGE_SELF, &usage)
    #else
        getrusage(__rusage_who_t(RUSAGE_SELF.rawValue), &usage)
    #endif
    return usage.ru_minflt
}
