import ConclaveCluster
import Foundation

/// A server as the demo sees it: a child process that answers each line of JSON with one.
struct ServerProcess {
    struct Ended: Error { let server: NodeID }

    let id: NodeID
    private let process = Process()
    private let input = Pipe()
    private let output = Pipe()

    init(_ id: NodeID) throws {
        self.id = id
        process.executableURL = Bundle.main.executableURL
        process.arguments = ["--server", "\(id.rawValue)"]
        (process.standardInput, process.standardOutput) = (input, output)
        // A copy, because the child's descriptor 1 may already be the pipe when its standard error is set.
        process.standardError = FileHandle(fileDescriptor: dup(STDOUT_FILENO), closeOnDealloc: true)
        try process.run()
    }

    var pid: Int32 { process.processIdentifier }

    func send(_ value: some Encodable) throws { try input.fileHandleForWriting.writeLine(value) }

    func receive<Answer: Decodable>(_ type: Answer.Type) throws -> Answer {
        var line = Data()
        while line.last != UInt8(ascii: "\n") {
            guard let byte = try output.fileHandleForReading.read(upToCount: 1), !byte.isEmpty else {
                throw Ended(server: id)
            }
            line += byte
        }
        return try JSONDecoder().decode(type, from: line)
    }

    @discardableResult
    func order<Answer: Decodable>(_ order: Order, answer: Answer.Type = Done.self) throws -> Answer {
        // The server prints to the same terminal, so earlier lines must be out.
        fflush(nil)
        try send(order)
        return try receive(answer)
    }

    func crash() {
        kill(pid, SIGKILL)
        process.waitUntilExit()
    }

    func stop() {
        try? input.fileHandleForWriting.close()
        process.waitUntilExit()
    }
}

extension FileHandle {
    func writeLine(_ value: some Encodable) throws { try write(contentsOf: JSONEncoder().encode(value) + [10]) }
}

extension Decodable {
    init(line: String) throws { self = try JSONDecoder().decode(Self.self, from: Data(line.utf8)) }
}
