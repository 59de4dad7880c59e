// Native threads, for the approaches that build on them.

import Foundation

/// The number of cores.
let processorCount = ProcessInfo.processInfo.activeProcessorCount

/// How many threads the tour may run at the same time.
let threadLimit: Int = {
    #if canImport(Darwin)
        // macOS allows a process only a few thousand threads. Half are left for Dispatch and for threads that end.
        var limit: Int32 = 0
        var size = MemoryLayout<Int32>.size
        return sysctlbyname("kern.num_taskthreads", &limit, &size, nil, 0) == 0 ? Int(limit) / 2 : 1_000
    #else
        return .max
    #endif
}()

/// A thread of the operating system.
struct NativeThread: @unchecked Sendable {
    // SAFETY: on macOS `thread` is a pointer, but only the system follows it. Any thread may join.

    private final class Body: Sendable {
        let run: @Sendable () -> Void
        init(_ run: @escaping @Sendable () -> Void) { self.run = run }
    }

    private let thread: pthread_t

    /// Starts a thread. Throws if the system has no room for another one.
    init(stackSizeBytes: Int = 1 << 20, _ run: @escaping @Sendable () -> Void) throws {
        #if canImport(Darwin)
            var thread: pthread_t?
        #else
            var thread = pthread_t()
        #endif
        let body = Unmanaged.passRetained(Body(run))
        let error = withUnsafeTemporaryAllocation(of: pthread_attr_t.self, capacity: 1) { memory in
            let attributes = memory.baseAddress!
            pthread_attr_init(attributes)
            defer { pthread_attr_destroy(attributes) }
            // A size below the minimum, which is 128 kB on Linux on arm64, would be ignored.
            pthread_attr_setstacksize(attributes, max(stackSizeBytes, sysconf(Int32(_SC_THREAD_STACK_MIN))))
            return pthread_create(&thread, attributes, Self.main, body.toOpaque())
        }
        guard error == 0 else {
            body.release()
            throw WrongResult(description: "cannot start a thread: \(String(cString: strerror(error)))")
        }
        let started: pthread_t? = thread
        self.thread = started!
    }

    #if canImport(Darwin)
        private static let main: @convention(c) (UnsafeMutableRawPointer) -> UnsafeMutableRawPointer? = { body in
            Unmanaged<Body>.fromOpaque(body).takeRetainedValue().run()
            return nil
        }
    #else
        private static let main: @convention(c) (UnsafeMutableRawPointer?) -> UnsafeMutableRawPointer? = { body in
            Unmanaged<Body>.fromOpaque(body!).takeRetainedValue().run()
            return nil
        }
    #endif

    /// Waits until the thread has ended. Must be called once.
    func join() { pthread_join(thread, nil) }
}

/// Handles each part on its own thread. Returns the results in the order of the parts when all threads have ended.
@discardableResult
func onThreads<Part: Sendable, Value: Sendable>(
    _ parts: [Part],
    _ body: @escaping @Sendable (Part) throws -> Value
) throws -> [Value] {
    let outcomes = parts.map { _ in Outcome<Value>() }
    let threads = try zip(parts, outcomes).map { part, outcome in
        try NativeThread { outcome.result = Result { try body(part) } }
    }
    for thread in threads { thread.join() }
    return try outcomes.map { try $0.result!.get() }
}

// SAFETY: one thread writes `result`, and `onThreads` reads it after that thread has ended.
private final class Outcome<Value>: @unchecked Sendable { var result: Result<Value, any Error>? }
