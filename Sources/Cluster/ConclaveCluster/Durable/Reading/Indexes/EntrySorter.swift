/// Sorts distinct keys into a `PackedSet`, in short steps. Inserting them one by one takes several times as long.
///
/// It sorts runs of a fixed size, and then merges them all at once. The merge frees each block that it has read, so the
/// keys are in memory about once. The set does not depend on the order in which they were added.
///
/// SAFETY: the sorter owns `unsorted` and the blocks of `runs`. Each of `keys` points into `unsorted`, and each key in
/// `tournament` into the last block of its run. A block is freed only when the tournament replaces that key.
final class EntrySorter {
    private struct Run {
        /// The first one last. Each has whole keys, and before each key its length in two bytes.
        var blocks: [UnsafeMutableRawBufferPointer] = []
        /// The offset of the next length in the last block.
        var offset = 0

        mutating func next() -> UnsafeRawBufferPointer {
            if offset == blocks.last?.count {
                blocks.removeLast().deallocate()
                offset = 0
            }
            guard let block = blocks.last else { return Tournament.end }
            let start = offset + 2
            offset = start + Int(block.loadUnaligned(fromByteOffset: offset, as: UInt16.self))
            return UnsafeRawBufferPointer(rebasing: block[start..<offset])
        }
    }

    private static let runBytes = 64 << 10
    /// Holds the longest key. A freed block has space for a leaf of the set.
    private static let blockBytes = 4608

    /// The size of the keys and their lengths.
    private(set) var addedBytes = 0
    private let unsorted = UnsafeMutableRawBufferPointer.allocate(byteCount: runBytes, alignment: 1)
    private var unsortedBytes = 0
    private var keys: [UnsafeRawBufferPointer] = []
    private var runs: [Run] = []
    /// Nil until the merge begins.
    private var tournament: Tournament?
    private var output = PackedSet.Packer()

    deinit {
        unsorted.deallocate()
        for run in runs { for block in run.blocks { block.deallocate() } }
    }

    func add(_ key: SortKey) {
        let count = key.bytes.count
        precondition(count > 0 && 2 + count <= Self.blockBytes, "a key is empty or too long")
        if unsortedBytes + count > Self.runBytes { endRun() }
        let place = UnsafeMutableRawBufferPointer(rebasing: unsorted[unsortedBytes..<unsortedBytes + count])
        key.bytes.withUnsafeBytes { place.copyMemory(from: $0) }
        keys.append(UnsafeRawBufferPointer(place))
        unsortedBytes += count
        addedBytes += 2 + count
    }

    /// Merges at most `limit` further keys. Returns whether more may remain. Add no key after the first call.
    func merge(limit: Int) -> Bool {
        if tournament == nil {
            endRun()
            tournament = Tournament(runs.indices.map { runs[$0].next() })
        }
        let hasMore = tournament?.take(limit) { key, run in
            output.append(key)
            return runs[run].next()
        }
        return hasMore == true
    }

    /// Call this after the merge.
    func takeSet() -> PackedSet { output.takeSet() }

    private func endRun() {
        var sorted: [UnsafeRawBufferPointer] = []
        sorted.reserveCapacity(keys.count)
        // It takes half the time of `sort`.
        var singles = Tournament(keys)
        _ = singles.take(keys.count) { key, _ in
            sorted.append(key)
            return Tournament.end
        }
        var run = Run()
        var rest = sorted[...]
        while !rest.isEmpty { run.blocks.append(Self.makeBlock(from: &rest)) }
        run.blocks.reverse()
        runs.append(run)
        keys.removeAll(keepingCapacity: true)
        unsortedBytes = 0
    }

    /// Takes as many of the first keys as fit.
    private static func makeBlock(from rest: inout ArraySlice<UnsafeRawBufferPointer>) -> UnsafeMutableRawBufferPointer
    {
        var size = 0
        var count = 0
        for key in rest {
            guard size + 2 + key.count <= blockBytes else { break }
            size += 2 + key.count
            count += 1
        }
        let block = UnsafeMutableRawBufferPointer.allocate(byteCount: size, alignment: 1)
        var offset = 0
        for key in rest.prefix(count) {
            block.storeBytes(of: UInt16(key.count), toByteOffset: offset, as: UInt16.self)
            UnsafeMutableRawBufferPointer(rebasing: block[(offset + 2)...]).copyMemory(from: key)
            offset += 2 + key.count
        }
        rest.removeFirst(count)
        return block
    }
}

/// Finds the lowest of the first keys of many runs. See Knuth, The Art of Computer Programming, section 5.4.1.
private struct Tournament {
    private struct Head {
        let key: UnsafeRawBufferPointer
        let run: Int

        @inline(__always)
        func precedes(_ other: Head) -> Bool {
            other.key.isEmpty || (!key.isEmpty && SortKey.isOrdered(key, before: other.key))
        }
    }

    /// Follows the last key of a run.
    static var end: UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: nil, count: 0) }

    /// Node 1 is the root, and node n has the lower one of nodes 2n and 2n + 1. The second half has the runs' heads.
    private var nodes: [Head]

    /// - Parameter keys: the first one of each run.
    init(_ keys: [UnsafeRawBufferPointer]) {
        nodes = Array(repeating: Head(key: Self.end, run: 0), count: 2 * max(keys.count, 1))
        for run in keys.indices { nodes[keys.count + run] = Head(key: keys[run], run: run) }
        for node in keys.indices.dropFirst().reversed() {
            let left = nodes[2 * node]
            let right = nodes[2 * node + 1]
            nodes[node] = left.precedes(right) ? left : right
        }
    }

    /// Passes the lowest keys to `next`, which returns the following key of that run. Returns whether more may remain.
    @inline(__always)
    mutating func take(_ limit: Int, next: (UnsafeRawBufferPointer, _ run: Int) -> UnsafeRawBufferPointer) -> Bool {
        // SAFETY: there are at least two nodes, and their number is even. So each node above 1 has a sibling.
        nodes.withUnsafeMutableBufferPointer { nodes in
            for _ in 0..<limit {
                let lowest = nodes[1]
                guard !lowest.key.isEmpty else { return false }
                var node = nodes.count / 2 + lowest.run
                nodes[node] = Head(key: next(lowest.key, lowest.run), run: lowest.run)
                while node > 1 {
                    // A computed index spares the processor a branch that it cannot predict.
                    nodes[node / 2] = nodes[node ^ (nodes[node ^ 1].precedes(nodes[node]) ? 1 : 0)]
                    node /= 2
                }
            }
            return true
        }
    }
}
