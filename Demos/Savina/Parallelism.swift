// Work that is split over many actors.

import Conclave

// MARK: Radix sort: a pipeline with a stage for each bit

struct Stage: Behavior {
    static let values = 200_000
    let bit: Int, next: ActorRef<Int>
    var held: [Int] = []
    var count = 0

    mutating func receive(_ value: Int, _ context: borrowing Context<Int>) {
        if value & bit == 0 { next.send(value) } else { held.append(value) }
        count += 1
        guard count == Self.values else { return }
        for value in held { next.send(value) }
        context.stop()
    }

    static func start(_ system: ActorSystem, _ results: Results) throws {
        var first = try system.spawn { Validator(results: results) }
        for shift in (0..<32).reversed() { first = try system.spawn { [first] in Stage(bit: 1 << shift, next: first) } }
        var random = Random(seed: 1)
        for _ in 0..<values { first.send(random.next()) }
    }
}

struct Validator: Behavior {
    let results: Results
    var last = 0, count = 0, inOrder = 0

    mutating func receive(_ value: Int, _ context: borrowing Context<Int>) {
        if value >= last { inOrder += 1 }
        last = value
        count += 1
        if count == Stage.values { results.send(inOrder) }
    }
}

// MARK: N queens: a master deals the first four rows to 20 workers in turns

struct Master: Behavior {
    enum Message { case work(Board), solution, done }
    let results: Results
    var workers: [ActorRef<Board>] = []
    var sent = 0, done = 0, solutions = 0

    mutating func started(_ context: borrowing Context<Message>) throws {
        let myself = context.myself
        workers = try (0..<20).map { _ in try context.spawn { Solver(master: myself) } }
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .work(let board):
            workers[sent % workers.count].send(board)
            sent += 1
        case .solution: solutions += 1
        case .done:
            done += 1
            if done == sent { results.send(solutions) }
        }
    }

    static func start(_ system: ActorSystem, _ results: Results) throws {
        try system.spawn { Master(results: results) }.send(.work(Board()))
    }
}

/// The attacked squares of the next row, as bits.
struct Board { var row = 0, columns = 0, left = 0, right = 0 }

struct Solver: Behavior {
    static let size = 14
    static let dealtRows = 4
    let master: ActorRef<Master.Message>

    func receive(_ board: consuming Board, _ context: borrowing Context<Board>) {
        solve(board)
        master.send(.done)
    }

    func solve(_ board: Board) {
        guard board.row < Self.size else { return master.send(.solution) }
        var free = ~(board.columns | board.left | board.right) & (1 << Self.size - 1)
        while free != 0 {
            let bit = free & -free
            free ^= bit
            let left = (board.left | bit) << 1
            let right = (board.right | bit) >> 1
            let next = Board(row: board.row + 1, columns: board.columns | bit, left: left, right: right)
            if board.row < Self.dealtRows { master.send(.work(next)) } else { solve(next) }
        }
    }
}

// MARK: Quicksort: an actor for each part of 2,048 values or more

struct Sorter: Behavior {
    enum Message { case sort([Int]), sorted([Int], isLeft: Bool) }
    static let values = 1_000_000
    static let threshold = 2048
    let parent: ActorRef<Message>, isLeft: Bool
    var result: [Int] = []
    var missing = 0

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        switch message {
        case .sort(let values) where values.count < Self.threshold: result = Self.sorted(values)
        case .sort(let values):
            let myself = context.myself
            let pivot = values[values.count / 2]
            try context.spawn { Sorter(parent: myself, isLeft: true) }.send(.sort(values.filter { $0 < pivot }))
            try context.spawn { Sorter(parent: myself, isLeft: false) }.send(.sort(values.filter { $0 > pivot }))
            result = values.filter { $0 == pivot }
            missing = 2
        case .sorted(let part, let isLeft):
            result = isLeft ? part + result : result + part
            missing -= 1
        }
        guard missing == 0 else { return }
        parent.send(.sorted(result, isLeft: isLeft))
        context.stop()
    }

    static func sorted(_ values: [Int]) -> [Int] {
        guard values.count > 1 else { return values }
        let pivot = values[values.count / 2]
        return sorted(values.filter { $0 < pivot }) + values.filter { $0 == pivot }
            + sorted(values.filter { $0 > pivot })
    }

    static func start(_ system: ActorSystem, _ results: Results) throws {
        let top = try system.spawn {
            Relay<Message> { if case .sorted(let all, _) = $0 { results.send(zip([0] + all, all).count { $0 <= $1 }) } }
        }
        var random = Random(seed: 1)
        try system.spawn { Sorter(parent: top, isLeft: true) }.send(.sort((0..<values).map { _ in random.next() }))
    }
}

// MARK: Unbalanced cobwebbed tree: each node asks the root whether it may have ten children

struct Node: Behavior {
    enum Message { case start, mayGrow(ActorRef<Message>), grow, grew, traverse, counted(Int) }
    static let nodes = 200_001
    static let fanOut = 10
    let parent: ActorRef<Message>, root: ActorRef<Message>
    var children: [ActorRef<Message>] = []
    var size = 1, answers = 0

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        switch message {
        case .start:
            busy(100, seed: size)
            return root.send(.mayGrow(context.myself))
        case .grow:
            parent.send(.grew)
            let myself = context.myself
            let root = root
            children = try (0..<Self.fanOut).map { _ in try context.spawn { Node(parent: myself, root: root) } }
            return children.forEach { $0.send(.start) }
        case .grew, .mayGrow: return
        case .traverse:
            busy(500, seed: size)
            for child in children { child.send(.traverse) }
        case .counted(let count):
            size += count
            answers += 1
        }
        guard answers == children.count else { return }
        parent.send(.counted(size))
        context.stop()
    }
}

struct Root: Behavior {
    typealias Message = Node.Message
    let results: Results
    var top: ActorRef<Message>?
    var random = Random(seed: 1), size = 1, asked = 0

    mutating func started(_ context: borrowing Context<Message>) throws {
        let myself = context.myself
        top = try context.spawn { Node(parent: myself, root: myself) }
        top?.send(.start)
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .mayGrow(let node):
            asked += 1
            if size < Node.nodes, size == 1 || random.next(below: 2) == 1 {
                size += Node.fanOut
                node.send(.grow)
            }
            if asked == size { top?.send(.traverse) }
        case .counted(let count): results.send(count)
        default: break
        }
    }

    static func start(_ system: ActorSystem, _ results: Results) throws { try system.spawn { Root(results: results) } }
}
