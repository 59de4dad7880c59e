// A program that traps where trap isolation does not apply, for `CrashReportTests`.

import Conclave
import ConclaveSystem
import Dispatch

struct Trapper: Behavior {
    enum Message: Sendable {
        case trap
        case trapInSection
        case useStack(bytes: Int, Reply<Void>)
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .trap: trap()
        case .trapInSection: Guarded(0).withLock { _ in trap() }
        case .useStack(let bytes, let reply):
            descend(to: stackAddress() - bytes)
            reply(())
        }
    }
}

/// In a way that the optimiser does not see.
@inline(never)
func trap() {
    let arguments = CommandLine.arguments
    print(arguments[arguments.count + 5])
}

@inline(never)
func stackAddress() -> Int {
    var marker = 0
    return withUnsafePointer(to: &marker) { Int(bitPattern: $0) }
}

func descend(to address: Int) { if stackAddress() > address { descend(to: address) } }

@main
struct Trapping {
    static func main() async throws {
        let isolated = ActorSystem("isolated", trapIsolation: .upTo(4), failureOutput: .none)
        switch CommandLine.arguments.last {
        case "thread": DispatchQueue.global().async { trap() }
        case "task": Task(executorPreference: isolated.taskExecutor) { trap() }
        case "section": try isolated.spawn { Trapper() }.send(.trapInSection)
        case "without isolation": try ActorSystem("other").spawn { Trapper() }.send(.trap)
        case "after a trap that was survived":
            let actor = try isolated.spawn { Trapper() }
            actor.send(.trap)
            _ = try await actor.terminated()
            trap()
        case "on a stack of 600 KiB":
            isolated.onLog(from: .warning) { try? FileDescriptor.standardError.writeAll(Array("\($0.text)\n".utf8)) }
            let actor = try isolated.spawn { Trapper() }
            return try await actor.ask(timeout: .seconds(60)) { .useStack(bytes: 600 << 10, $0) }
        default: preconditionFailure("no such place to trap")
        }
        try await Task.sleep(for: .seconds(60))
    }
}
