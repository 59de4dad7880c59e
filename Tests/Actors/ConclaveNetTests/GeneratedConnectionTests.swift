import Conclave
import ConclaveTestSupport
import Foundation
import SocketTestSupport
import Testing

@testable import ConclaveNet

private enum Action: Equatable {
    case send(Int)
    case pause, resume, closeOutput, finish, stop, reset, kill, stopByParent

    static func random(isOrderly: Bool, _ random: inout TestRandom) -> Action {
        switch random.below(isOrderly ? 17 : 20) {
        case 0..<10: .send(1 + random.below([10, 20_000, Party.limitBytes][random.below(3)]))
        case 10..<13: .pause
        case 13..<16: .resume
        case 16: .closeOutput
        default: [.finish, .finish, .stop, .reset, .kill, .stopByParent][random.below(6)]
        }
    }
}

/// What one side has seen.
private struct Account: Sendable {
    var accepted = 0
    var received = 0
    /// Nil if `stopping` did not run.
    var unsentAtEnd: Int?
    var sawEndOfStream = false
    var sawLoss = false
    var faults: [String] = []
}

/// Performs actions. The byte at offset N of its output is N modulo 251.
private final class Party: ConnectionBehavior {
    typealias Message = (action: Action, done: Reply<Void>?)

    static let limitBytes = 1 << 20
    private static let pattern = (0..<limitBytes + 251).map { UInt8($0 % 251) }

    let connection: Connection
    private let answers: Bool
    private let side: Side
    private var account = Account()
    private var isPaused = false
    private var isClosed = false

    init(_ connection: Connection, answers: Bool, _ side: Side) {
        self.connection = connection
        self.answers = answers
        self.side = side
    }

    deinit { side.account.add(account) }

    func connectionOpened(_ context: borrowing Context<Message>) {
        connection.socket?.shrinkBuffers()
        side.actor.add(context.myself)
    }

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message.action {
        case .send(let count):
            // Two sides that pile up output of their own are duplex, and would otherwise wait for each other.
            if connection.unsentBytes > Self.limitBytes / 8 { connection.pausesInputAutomatically = false }
            send(count)
        case .pause, .resume:
            isPaused = message.action == .pause
            if isPaused { connection.pauseInput() } else { connection.resumeInput() }
        case .closeOutput:
            isClosed = true
            if account.sawEndOfStream { connection.finish() } else { connection.closeOutput() }
        case .finish: connection.finish()
        case .stop: context.stop()
        case .reset:
            connection.socket?.resetWhenClosed()
            context.stop()
        case .kill: context.myself.kill()
        case .stopByParent: break
        }
        message.done?(())
    }

    func bytesReceived(_ bytes: [UInt8], _ context: borrowing Context<Message>) {
        if isPaused || account.sawEndOfStream || bytes.count > 256 << 10 { account.faults.append("unexpected input") }
        if memcmp(bytes, Self.bytes(bytes.count, at: account.received), bytes.count) != 0 {
            account.faults.append("wrong bytes")
        }
        account.received += bytes.count
        if answers { send(bytes.count) }
    }

    func inputEnded(_ failure: SocketError?, _ context: borrowing Context<Message>) {
        if account.sawEndOfStream { account.faults.append("the input ended twice") }
        if let failure { return outputFailed(failure, context) }
        account.sawEndOfStream = true
        if isClosed { connection.finish() }
    }

    func outputFailed(_ failure: SocketError, _ context: borrowing Context<Message>) {
        account.sawLoss = true
        context.stop()
    }

    func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        account.unsentAtEnd = connection.unsentBytes
    }

    private func send(_ count: Int) {
        if !isClosed, (try? connection.send(Self.bytes(count, at: account.accepted))) != nil {
            account.accepted += count
        }
    }

    private static func bytes(_ count: Int, at offset: Int) -> [UInt8] {
        Array(pattern[(offset % 251)...].prefix(count))
    }
}

private struct Side {
    let actor = Inbox<ActorRef<Party.Message>>()
    let account = Inbox<Account>()
}

/// Runs one connection until both actors have ended, and returns what went wrong.
private func play(seed: UInt64, _ events: any SocketEvents, _ system: ActorSystem) async throws -> [String] {
    var random = TestRandom(seed: seed)
    let isOrderly = random.below(3) == 0
    let answering = random.below(3)
    let sides = [Side(), Side()]
    let socket = try Socket.listen(on: .loopback(port: 0))
    let host = HostAddress(try #require(socket.localAddress))
    let listener = try system.spawn {
        Listener(on: socket, 1, Party.limitBytes, events: events, { _ in }) {
            Party($0, answers: answering == 0, sides[0])
        }
    }
    defer { listener.stop() }
    try system.spawn {
        Party(
            try Party.connect(to: host, .seconds(60), Party.limitBytes, events: events),
            answers: answering == 1,
            sides[1]
        )
    }
    let actors = [await sides[0].actor.next(), await sides[1].actor.next()]
    for _ in 0..<random.below(40) {
        let index = random.below(2)
        let action = Action.random(isOrderly: isOrderly, &random)
        if action == .stopByParent {
            if index == 0 { listener.stop() } else { system.stop(actors[1]) }
        } else if random.below(2) == 0 {
            actors[index].send((action, nil))
        } else {
            // The actor may have ended, or may drain without reading its mailbox.
            try? await actors[index].ask(timeout: .milliseconds(20)) { (action, $0) }
        }
    }
    for actor in actors { for action in [Action.resume, .closeOutput] { actor.send((action, nil)) } }
    for actor in actors { _ = try await actor.terminated() }
    let accounts = [await sides[0].account.next(), await sides[1].account.next()]
    return zip(accounts, accounts.reversed()).flatMap { sender, receiver in
        let written = sender.sawLoss ? 0 : sender.accepted - (sender.unsentAtEnd ?? sender.accepted)
        let due = isOrderly ? sender.accepted : receiver.sawEndOfStream ? written : 0
        let holds = (due...sender.accepted).contains(receiver.received) && !(isOrderly && sender.sawLoss)
        return sender.faults + (holds ? [] : ["\(sender) sent to \(receiver)"])
    }
}

extension Loopback {
    @Suite("Generated connections") struct GeneratedConnectionTests {
        /// The watcher `dispatch` is that of macOS. A seed fixes the actions, but not the kernel's timing.
        @Test(
            "bytes arrive or their loss is known, all actors end, and no descriptor leaks",
            .proves("connection-1", "connection-2", "connection-4")
        )
        func generatedActions() async {
            await #expect(processExitsWith: .success) {
                let system = ActorSystem("generated", workers: 2, failureOutput: .none)
                let watchers = try Watcher.allCases.map { try $0.make(for: system) }
                for events in watchers { _ = try await play(seed: 0, events, system) }
                let descriptors = try openDescriptors()
                for seed in testSeeds(count: testSize(quick: 100, full: 1000)) {
                    for events in watchers {
                        let faults = try await play(seed: seed, events, system)
                        try #require(faults.isEmpty, "\(faults): \(repeatCommand(seed: seed, "generatedActions"))")
                    }
                }
                #expect(try descriptorsReturn(to: descriptors))
                await system.shutdown()
            }
        }
    }
}
