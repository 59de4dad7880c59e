/// Finds the maximum of a range of numbers in logarithmic time.
struct RangeMaximum {
    /// Node `i` has the maximum of the nodes `2 i` and `2 i + 1`. The second half has the numbers.
    private var nodes: [Int]

    init(_ numbers: [Int]) {
        nodes = numbers + numbers
        for node in numbers.indices.dropFirst().reversed() { nodes[node] = max(nodes[2 * node], nodes[2 * node + 1]) }
    }

    /// -1 for an empty range.
    subscript(range: Range<Int>) -> Int {
        var result = -1
        forEachNode(covering: range) { result = max(result, nodes[$0]) }
        return result
    }

    /// The indexes in the range whose numbers are at least `bound`, in descending order.
    func indexes(in range: Range<Int>, atLeast bound: Int) -> [Int] {
        var pending = [Int]()
        var found = [Int]()
        forEachNode(covering: range) { if nodes[$0] >= bound { pending.append($0) } }
        while let node = pending.popLast() {
            guard nodes[node] >= bound else { continue }
            if node >= nodes.count / 2 {
                found.append(node - nodes.count / 2)
            } else {
                pending.append(2 * node)
                pending.append(2 * node + 1)
            }
        }
        return found.sorted(by: >)
    }

    private func forEachNode(covering range: Range<Int>, _ body: (Int) -> Void) {
        var low = range.lowerBound + nodes.count / 2
        var high = range.upperBound + nodes.count / 2
        while low < high {
            if low & 1 == 1 { body(low) }
            if high & 1 == 1 { body(high - 1) }
            low = (low + 1) / 2
            high = high / 2
        }
    }
}
