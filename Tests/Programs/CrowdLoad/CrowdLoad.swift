// A system with many actors and an inspector, for Scripts/inspector and Scripts/bench-inspector.
//
// It prints the inspector's address. Then it answers each line of its input with one line: a number of seconds runs
// the load and prints the messages per second, and `jam` blocks one handler and fills one mailbox. The variable
// CROWD_PASSWORD has the inspector's password, if it needs one.

import ConclaveInspector
import Foundation
import Synchronization

final class Tally: Sendable {
    // Relaxed: the values guard no data.
    let isRunning = Atomic(false)
    let messages = Atomic(0)
    let done = DispatchSemaphore(value: 0)
}

/// Returns each ball to its partner.
struct Player: Behavior {
    enum Message { case meet(ActorRef<Message>), ball(Int) }

    let tally: Tally
    var partner: ActorRef<Message>?

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .meet(let other): partner = other
        case .ball(let count):
            if tally.isRunning.load(ordering: .relaxed) { return partner?.send(.ball(count + 1)) ?? () }
            tally.messages.add(count, ordering: .relaxed)
            tally.done.signal()
        }
    }
}

/// Waits for each semaphore that it gets.
struct Guest: Behavior {
    func receive(_ gate: consuming DispatchSemaphore, _ context: borrowing Context<DispatchSemaphore>) { gate.wait() }
}

@main struct CrowdLoad {
    static func main() throws {
        guard CommandLine.arguments.count == 2, let count = Int(CommandLine.arguments[1]), count > 0 else {
            print("usage: CrowdLoad ACTORS")
            exit(2)
        }
        let system = ActorSystem("crowd")
        let tally = Tally()
        let (_, players) = try system.spawnSupervisor("players") { context in
            try (0..<64).map { _ in try context.spawn { Player(tally: tally) } }
        }
        for index in players.indices { players[index].send(.meet(players[index ^ 1])) }
        let (_, last) = try system.spawnSupervisor("guests") { context in
            for number in 1..<count { try context.spawn("guest-\(number)") { Guest() } }
            let options = SpawnOptions(mailbox: .bounded(1000, overflow: .dropNewest))
            return try context.spawn("guest-\(count)", options: options) { Guest() }
        }
        let password = ProcessInfo.processInfo.environment["CROWD_PASSWORD"].map { Secret($0.utf8) }
        answer(try Inspector.start(on: .loopback(port: 0), in: system, password: password).url)
        while let line = readLine() {
            if let seconds = Double(line) {
                answer("\(play(players, tally, seconds: seconds))")
            } else {
                let gate = DispatchSemaphore(value: 0)
                for _ in 0...750 { last.send(gate) }
                answer("jammed")
            }
        }
        _exit(0)
    }

    private static func play(_ players: [ActorRef<Player.Message>], _ tally: Tally, seconds: Double) -> Double {
        let start = ContinuousClock.now
        tally.isRunning.store(true, ordering: .relaxed)
        for index in 0..<players.count / 2 { players[2 * index].send(.ball(0)) }
        // A benchmark's run lasts for real time.
        Thread.sleep(forTimeInterval: seconds)
        tally.isRunning.store(false, ordering: .relaxed)
        for _ in 0..<players.count / 2 { tally.done.wait() }
        return Double(tally.messages.exchange(0, ordering: .relaxed)) / ((.now - start) / .seconds(1))
    }

    private static func answer(_ line: String) { FileHandle.standardOutput.write(Data((line + "\n").utf8)) }
}
