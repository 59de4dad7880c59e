// Forked processes, and a pipe for their messages.
//
// A fork copies only the calling thread. Locks that other threads hold stay locked in the child forever, and Dispatch
// does not work there. So only a fresh process forks, before it starts a thread.

import Foundation

#if canImport(Darwin)
    // Swift hides `fork` on macOS, because most programs have several threads.
    private let fork = unsafeBitCast(
        dlsym(UnsafeMutableRawPointer(bitPattern: -2), "fork"),
        to: (@convention(c) () -> pid_t).self
    )
#endif

/// A copy of this process that runs one function. It shares all memory until one of the two writes to a page; then the
/// kernel copies that page.
struct ForkedChild {
    private let process: pid_t

    /// Must be called in a process with one thread: see `Part`.
    init(_ body: () -> Void) throws {
        process = fork()
        guard process >= 0 else { throw WrongResult(description: "cannot fork: \(String(cString: strerror(errno)))") }
        if process == 0 {
            body()
            // Not `exit`, which would write the parent's buffered output once more.
            _exit(0)
        }
    }

    /// Waits until the child has ended. Throws if it failed.
    func wait() throws {
        var status: Int32 = 0
        while waitpid(process, &status, 0) < 0 && errno == EINTR {}
        guard status == 0 else { throw WrongResult(description: "a forked process failed with status \(status)") }
    }
}

/// A pipe for messages from children to their parent.
struct MessagePipe<Message: BitwiseCopyable> {
    private let reader: Int32
    private let writer: Int32

    init() throws {
        var ends: [Int32] = [0, 0]
        guard pipe(&ends) == 0 else {
            throw WrongResult(description: "cannot create a pipe: \(String(cString: strerror(errno)))")
        }
        reader = ends[0]
        writer = ends[1]
    }

    /// Sends messages with a total size of at most 512 bytes. The kernel writes them in one piece, so messages from
    /// other children cannot come between their bytes.
    func send(_ messages: [Message]) {
        let count = messages.withUnsafeBytes { write(writer, $0.baseAddress, $0.count) }
        precondition(count == messages.count * MemoryLayout<Message>.stride, "the parent no longer reads")
    }

    /// Calls `body` with each message until all children have ended. Call it once, in the parent.
    func receiveAll(_ body: (Message) -> Void) {
        // `read` reports the end only after every process has closed the writer.
        close(writer)
        defer { close(reader) }
        withUnsafeTemporaryAllocation(of: Message.self, capacity: 1024) { messages in
            while true {
                let count = read(reader, messages.baseAddress, messages.count * MemoryLayout<Message>.stride)
                if count < 0 && errno == EINTR { continue }
                guard count > 0 else { return }
                for message in messages.prefix(count / MemoryLayout<Message>.stride) { body(message) }
            }
        }
    }
}

extension Part {
    /// A part that may fork. It gets a size and returns numbers.
    init(name: String, fork work: @escaping @Sendable (Int) throws -> [Int]) {
        self.init(name: name, work: .alone { try work(Int($0[0])!).map(String.init).joined(separator: " ") })
    }

    /// Runs the part in a fresh process and returns its numbers.
    func numbers(for size: Int) async throws -> [Int] {
        try await start(String(size)).split(separator: " ").map { Int($0)! }
    }
}
