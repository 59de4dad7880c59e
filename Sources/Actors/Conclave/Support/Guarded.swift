// Replaces Mutex, which on Linux is slow under contention and invisible to the thread sanitizer.

/// A value guarded by a `SpinLock`. For sections of a few instructions that neither block nor call out.
@usableFromInline
package struct Guarded<Value: ~Copyable>: ~Copyable {
    @usableFromInline let lock = SpinLock()
    @usableFromInline let value: UnsafeMutablePointer<Value>

    package init(_ value: consuming sending Value) {
        self.value = .allocate(capacity: 1)
        self.value.initialize(to: value)
    }

    deinit { value.deinitialize(count: 1).deallocate() }

    @inlinable
    package borrowing func withLock<Result: ~Copyable, Failure: Error>(
        _ body: (inout sending Value) throws(Failure) -> sending Result
    ) throws(Failure) -> sending Result {
        lock.lock()
        defer { lock.unlock() }
        return try body(&value.pointee)
    }
}

// SAFETY: `value` is only dereferenced under `lock`. The value was sent in, and only sent values leave.
extension Guarded: @unchecked Sendable where Value: ~Copyable {}
