public import Foundation

/// Another process of this program, with the option `--server`. It reads and writes one line of JSON at a time.
public struct ChildProcess: Sendable {
    /// The process has ended instead of answering.
    public struct Ended: Error { let server: UInt64 }

    private let server: UInt64
    private let process = Process()
    private let input = Pipe()
    private let output = Pipe()

    /// Starts the process. Its standard error is this program's standard output.
    public init(server: UInt64) throws {
        self.server = server
        process.executableURL = Bundle.main.executableURL
        process.arguments = ["--server", "\(server)"]
        process.standardInput = input
        process.standardOutput = output
        // A copy, because the child's descriptor 1 may already be the pipe when its standard error is set.
        process.standardError = FileHandle(fileDescriptor: dup(STDOUT_FILENO), closeOnDealloc: true)
        try process.run()
    }

    /// The operating system's number for the process.
    public var pid: Int32 { process.processIdentifier }

    /// False once the process has ended.
    public var isRunning: Bool { process.isRunning }

    /// Writes one line to the process.
    public func send(_ value: some Encodable) throws {
        // The process prints to the same terminal, so earlier lines must be out.
        fflush(nil)
        try input.fileHandleForWriting.writeLine(value)
    }

    /// Waits for the next line from the process.
    public func receive<Answer: Decodable>(_ type: Answer.Type) throws -> Answer {
        var line = Data()
        while line.last != UInt8(ascii: "\n") {
            guard let byte = try output.fileHandleForReading.read(upToCount: 1), !byte.isEmpty else {
                throw Ended(server: server)
            }
            line += byte
        }
        return try JSONDecoder().decode(type, from: line)
    }

    /// Like `kill -9`. Returns when the process has ended.
    public func crash() {
        kill(pid, SIGKILL)
        process.waitUntilExit()
    }

    /// Closes the standard input of the process, and waits until it has ended.
    public func stop() {
        try? input.fileHandleForWriting.close()
        process.waitUntilExit()
    }
}

extension FileHandle {
    /// Writes one line of JSON.
    public func writeLine(_ value: some Encodable) throws { try write(contentsOf: JSONEncoder().encode(value) + [10]) }
}

extension Decodable {
    /// Reads one line of JSON.
    public init(line: String) throws { self = try JSONDecoder().decode(Self.self, from: Data(line.utf8)) }
}
