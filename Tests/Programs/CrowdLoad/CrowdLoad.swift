// A system with many actors and an inspector, for Scripts/scenarios/inspector and Scripts/bench-inspector.
//
// It prints the inspector's address. Then it answers each line of its input with one line: a number of seconds runs
// the load and prints the messages per second, `jam` blocks one handler and fills one mailbox, and `trouble` makes
// one actor crash and a small mailbox overflow from then on. The variables CROWD_PASSWORD and CROWD_ADDRESS have the
// inspector's password and public address, if it needs them.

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

/// Fails for each message.
struct Grump: Behavior {
    struct Upset: Error {}

    func receive(_ message: consuming Void, _ context: borrowing Context<Void>) throws { throw Upset() }
}

@main struct CrowdLoad {
    static func main() throws {
        guard CommandLine.arguments.count == 2, let count = Int(CommandLine.arguments[1]), count > 0 else {
            print("usage: CrowdLoad ACTORS")
            exit(2)
        }
        let system = ActorSystem("crowd", failureOutput: .none)
        let tally = Tally()
        let (_, players) = try system.spawnSupervisor("players") { context in
            try (0..<64).map { _ in try context.spawn { Player(tally: tally) } }
        }
        for index in players.indices { players[index].send(.meet(players[index ^ 1])) }
        let intensity = RestartIntensity(1000, per: .seconds(1))
        let (_, (last, grump, shy)) = try system.spawnSupervisor("guests", intensity: intensity) { context in
            for number in 1..<count { try context.spawn("guest-\(number)") { Guest() } }
            let options = SpawnOptions(mailbox: .bounded(1000, overflow: .dropNewest))
            let small = SpawnOptions(mailbox: .bounded(2, overflow: .dropNewest))
            return (
                try context.spawn("guest-\(count)", options: options) { Guest() },
                try context.spawn("grump", options: .permanent) { Grump() },
                try context.spawn("shy\u{200B}", options: small) { Player(tally: tally) }
            )
        }
        answer("http://\(try startInspector(in: system).address)/")
        while let line = readLine() {
            if let seconds = Double(line) {
                answer("\(play(players, tally, seconds: seconds))")
            } else if line == "trouble" {
                Task.detached {
                    while true {
                        grump.send(())
                        for _ in 0..<1000 { shy.send(.meet(players[0])) }
                        try await Task.sleep(for: .milliseconds(200))
                    }
                }
                answer("troubled")
            } else {
                let gate = DispatchSemaphore(value: 0)
                for _ in 0...750 { last.send(gate) }
                answer("jammed")
            }
        }
        _exit(0)
    }

    private static func startInspector(in system: ActorSystem) throws -> Inspector {
        let environment = ProcessInfo.processInfo.environment
        let password = environment["CROWD_PASSWORD"].map { Secret($0.utf8) }
        guard let address = environment["CROWD_ADDRESS"] else {
            return try Inspector.start(on: .loopback(port: 0), in: system, password: password)
        }
        return try Inspector.start(on: .loopback(port: 0), in: system, password: password, publicAddress: address)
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
