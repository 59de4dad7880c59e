// What ClusterLoad and JobLoad share. It is a link in JobLoad, because the manifests of releases have no module for it.

import ConclaveCluster
import Foundation

/// The answer to a command.
typealias Figures = [String: Double]

struct Failure: Error, CustomStringConvertible {
    let description: String
}

/// The command line of a server.
struct LoadArguments {
    let id: NodeID
    let directory: String
    let secret: Secret
    let peers: [NodeID: String]

    init(of program: String) throws {
        let words = Array(CommandLine.arguments.dropFirst())
        guard words.count >= 4, let number = UInt64(words[0]) else {
            print("usage: \(program) ID DIRECTORY SECRET-FILE ADDRESS...")
            exit(2)
        }
        id = NodeID(number)
        directory = words[1]
        secret = Secret(try Data(contentsOf: URL(filePath: words[2])))
        peers = Dictionary(uniqueKeysWithValues: zip((1...).lazy.map { NodeID(UInt64($0)) }, words[3...]))
    }

    var options: ActorClusterOptions {
        var options = ActorClusterOptions(id: id, peers: peers, secret: secret, directory: directory)
        options.isNewCluster = peers.count == 1
        return options
    }
}

/// Each line of its log begins with milliseconds, on a clock that all processes of this machine share.
func makeLoadSystem() -> ActorSystem {
    let workers = ProcessInfo.processInfo.environment["LOAD_WORKERS"].flatMap { Int($0) }
    let system = ActorSystem("load", workers: workers ?? ActorSystem.processorCount, failureOutput: .none)
    system.onLog { line in
        let time = DispatchTime.now().uptimeNanoseconds / 1_000_000
        FileHandle.standardError.write(Data("\(time) \(line.level): \(line.text)\n".utf8))
    }
    return system
}

/// Answers each line of the input with one line of JSON.
func serveCommands(_ run: (_ command: String, _ numbers: [Int]) async throws -> Figures) async throws {
    while let words = readLine()?.split(separator: " ") {
        let answer: Data
        do {
            let command = String(words.first ?? "")
            let figures = command == "trim" ? try trimHeap() : try await run(command, words.compactMap { Int($0) })
            answer = try JSONEncoder().encode(figures)
        } catch {
            answer = try JSONEncoder().encode(["error": "\(error)"])
        }
        FileHandle.standardOutput.write(answer + [UInt8(ascii: "\n")])
    }
}

/// Releases the free pages of glibc's heap. This file also builds with releases that have no `Allocator`.
private func trimHeap() throws -> Figures {
    guard let symbol = dlsym(dlopen(nil, RTLD_NOW), "malloc_trim") else {
        throw Failure(description: "this system has no malloc_trim")
    }
    // SAFETY: glibc declares `int malloc_trim(size_t)`.
    _ = unsafeBitCast(symbol, to: (@convention(c) (Int) -> Int32).self)(0)
    return [:]
}

extension ActorSystem {
    /// Callers on the system's own workers ask without waking another thread.
    func onWorkers(_ work: () async throws -> Figures) async throws -> Figures {
        try await withTaskExecutorPreference(taskExecutor, operation: work)
    }
}

struct Cell: DurableBehavior {
    static let kind = "cell"
    enum Message: Codable { case set([UInt8], Reply<Done>) }
    var value: [UInt8] = []

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
        guard case .set(let new, let reply) = message else { return }
        value = new
        reply()
    }
}
