// What threads, tasks and actors cost to start and to switch between, and how fairly they are scheduled.

import Conclave
import Foundation
import Synchronization

extension Question {
    static let scheduling = Question(
        name: "scheduling",
        text: "What does a switch between threads, tasks or actors cost, and is each one treated equally?",
        heading: "Kernel threads",
        measure: { size in
            let kinds: [any Players.Type] = [ThreadPlayers.self, TaskPlayers.self, ActorPlayers.self]
            let many = size.conversations
            let window = many < 1_000 ? Duration.milliseconds(5) : .milliseconds(150)
            let pairs = try await medians(of: kinds) { players in
                let start = cpuSeconds()
                try await players.startAndEnd(many)
                let startCost = (cpuSeconds() - start) / Double(many)
                return [startCost * 1e6, try await players.play(Game(players: 2), for: window).microseconds]
            }
            // Only one round: giving 10,000 players many turns each takes a long time.
            let crowds = try await medians(of: kinds, rounds: 1) { players in
                let crowd = try await players.play(Game(players: many), for: window * 10)
                return [crowd.microseconds, crowd.percentServed]
            }
            let results = zip(pairs, crowds).map { $0 + $1 }
            let names = ["Threads", "Tasks", "Actors"]
            let units = ["µs", "µs", "µs", "%"]
            let thread = results[0]
            let starts = zip(["a thread", "a task", "an actor"], results).map { (name: $0, amount: $1[0]) }
            return Finding(
                columns: [
                    "CPU time", "Start and end", "Switch between 2", "Switch among \(many)",
                    "Got half the average turns",
                ],
                rows: zip(names, results).map { name, values in
                    Finding.Row(name: name, values: zip(values, units).map { Finding.Value(amount: $0, unit: $1) })
                },
                answer: """
                    Switching among \(many) threads took \(number(thread[2])) µs of CPU time, \
                    \(comparison(thread[2], "long", thread[1])) between two. The CPU time to start and end one was: \
                    \(ranking(starts, "µs")). At least half of the average number of turns went to \
                    \(number(thread[3]))% of the threads, \(number(results[1][3]))% of the tasks and \
                    \(number(results[2][3]))% of the actors.
                    """
            )
        },
        file: #filePath
    )
}

/// A game between pairs of players with one ball for each pair. A player waits for the ball, counts its turn and
/// passes the ball back. So each turn is a switch, and half of the players can run at any time.
private final class Game: Sendable {
    let turns: [Turns]
    private let isOver = Atomic<Bool>(false)
    /// In nanoseconds of uptime.
    private let deadline = Atomic<UInt64>(.max)
    private let cpuAtEnd = Mutex<Double?>(nil)

    final class Turns: Sendable { let count = Atomic<Int>(0) }

    init(players: Int) { turns = (0..<players).map { _ in Turns() } }

    /// Counts a turn. Returns false if the game is over. Relaxed: no ordering is needed.
    func turn(_ player: Int) -> Bool {
        if isOver.load(ordering: .relaxed) { return false }
        // The players end the game, because thousands of threads can starve the measuring one for a minute.
        if turns[player].count.add(1, ordering: .relaxed).newValue.isMultiple(of: 16),
            DispatchTime.now().uptimeNanoseconds > deadline.load(ordering: .relaxed)
        {
            _ = end()
        }
        return true
    }

    /// Returns the process's CPU seconds at the first call.
    private func end() -> Double {
        cpuAtEnd.withLock { first in
            let cpu = first ?? cpuSeconds()
            first = cpu
            isOver.store(true, ordering: .relaxed)
            return cpu
        }
    }

    /// Lets the players play for a while. No turn may come before `serve`: its CPU time would not count.
    func measure(for time: Duration, serve: () -> Void) async throws -> Outcome {
        let start = cpuSeconds()
        deadline.store(DispatchTime.now().uptimeNanoseconds + UInt64(time / .nanoseconds(1)), ordering: .relaxed)
        serve()
        try await onOwnThread { [self] in
            while !isOver.load(ordering: .relaxed) { Thread.sleep(forTimeInterval: time / .seconds(4)) }
        }
        let cpu = end() - start
        let counts = turns.map { $0.count.load(ordering: .relaxed) }
        let total = counts.reduce(0, +)
        let served = counts.count { 2 * $0 * counts.count >= total }
        return Outcome(
            microseconds: cpu / Double(total) * 1e6,
            percentServed: 100 * Double(served) / Double(counts.count)
        )
    }

    struct Outcome {
        /// CPU time of each turn.
        var microseconds: Double
        /// Players with at least half of the average number of turns.
        var percentServed: Double
    }
}

private protocol Players {
    /// Starts `count` players and waits until all have ended.
    static func startAndEnd(_ count: Int) async throws
    /// Starts the players, passes the first ball to each pair, and returns when all have ended.
    static func play(_ game: Game, for time: Duration) async throws -> Game.Outcome
}

private enum ThreadPlayers: Players {
    static func startAndEnd(_ count: Int) async throws {
        try await onOwnThread {
            let threads = try (0..<count).map { _ in try NativeThread {} }
            for thread in threads { thread.join() }
        }
    }

    static func play(_ game: Game, for time: Duration) async throws -> Game.Outcome {
        let balls = game.turns.map { _ in DispatchSemaphore(value: 0) }
        // Wakes all pairs at once. Otherwise the first ones would compete with the thread that starts the others.
        let whistle = DispatchGroup()
        whistle.enter()
        let threads = try balls.indices.map { player in
            try NativeThread {
                if player.isMultiple(of: 2) {
                    whistle.wait()
                    balls[player].signal()
                }
                var goesOn = true
                while goesOn {
                    balls[player].wait()
                    goesOn = game.turn(player)
                    balls[player ^ 1].signal()
                }
            }
        }
        let outcome = try await game.measure(for: time) { whistle.leave() }
        try await onOwnThread { for thread in threads { thread.join() } }
        return outcome
    }
}

private enum TaskPlayers: Players {
    static func startAndEnd(_ count: Int) async throws {
        await withTaskGroup(of: Void.self) { group in
            for _ in 0..<count { group.addTask {} }
        }
    }

    static func play(_ game: Game, for time: Duration) async throws -> Game.Outcome {
        let balls = game.turns.map { _ in TaskBall() }
        return try await withThrowingTaskGroup(of: Void.self) { group in
            for player in balls.indices {
                group.addTask {
                    var goesOn = true
                    while goesOn {
                        await balls[player].wait()
                        goesOn = game.turn(player)
                        balls[player ^ 1].signal()
                    }
                }
            }
            let outcome = try await game.measure(for: time) {
                for player in stride(from: 0, to: balls.count, by: 2) { balls[player].signal() }
            }
            try await group.waitForAll()
            return outcome
        }
    }
}

/// A semaphore for one waiting task. The task holds no thread.
private final class TaskBall: Sendable {
    private enum State {
        case away, here
        case awaited(UnsafeContinuation<Void, Never>)
    }
    private let state = Mutex(State.away)

    func signal() {
        let waiting: UnsafeContinuation<Void, Never>? = state.withLock { state in
            guard case .awaited(let task) = state else {
                state = .here
                return nil
            }
            state = .away
            return task
        }
        waiting?.resume()
    }

    func wait() async {
        await withUnsafeContinuation { task in
            let isHere = state.withLock { state in
                guard case .here = state else {
                    state = .awaited(task)
                    return false
                }
                state = .away
                return true
            }
            if isHere { task.resume() }
        }
    }
}

private enum ActorPlayers: Players {
    static func startAndEnd(_ count: Int) async throws {
        let system = ActorSystem("brief")
        let game = Game(players: 0)
        for number in 0..<count { try system.spawn { ActorPlayer(game: game, number: number) } }
        await system.shutdown()
    }

    static func play(_ game: Game, for time: Duration) async throws -> Game.Outcome {
        let system = ActorSystem("game")
        let players = try game.turns.indices.map { number in
            try system.spawn { ActorPlayer(game: game, number: number) }
        }
        let outcome = try await game.measure(for: time) {
            for player in stride(from: 0, to: players.count, by: 2) {
                players[player].send(.ball(from: players[player ^ 1]))
            }
        }
        await system.shutdown()
        return outcome
    }
}

private struct ActorPlayer: Behavior {
    indirect enum Message { case ball(from: ActorRef<Message>) }
    let game: Game
    let number: Int

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .ball(let partner): if game.turn(number) { partner.send(.ball(from: context.myself)) }
        }
    }
}
