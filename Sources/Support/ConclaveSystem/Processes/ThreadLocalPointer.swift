#if os(Linux)
    public import Glibc
#else
    public import Darwin
#endif

/// A pointer of which each thread has its own. It is never freed, so keep it in a static property.
@usableFromInline
package struct ThreadLocalPointer: Sendable {
    package typealias Destructor = @convention(c) (UnsafeMutableRawPointer) -> Void

    @usableFromInline var key = pthread_key_t()

    /// - Parameter destructor: called on each thread that ends with a value.
    package init(destructor: Destructor? = nil) {
        #if os(Linux)
            // SAFETY: only Glibc declares the argument as optional. It is never null.
            let destructor = unsafeBitCast(destructor, to: (@convention(c) (UnsafeMutableRawPointer?) -> Void)?.self)
        #endif
        let status = pthread_key_create(&key, destructor)
        precondition(status == 0, "cannot create a thread-local key: \(Errno(status))")
    }

    @inlinable
    package var value: UnsafeMutableRawPointer? {
        get { pthread_getspecific(key) }
        nonmutating set { pthread_setspecific(key, newValue) }
    }
}
