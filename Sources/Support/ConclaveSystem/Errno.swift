#if os(Linux)
    public import Glibc
#else
    public import Darwin
#endif

/// Why a system call has failed.
@usableFromInline
package struct Errno: Error, Hashable, CustomStringConvertible {
    @usableFromInline package let rawValue: Int32

    @inlinable package init(_ rawValue: Int32) { self.rawValue = rawValue }

    @inlinable package static func == (a: Errno, b: Errno) -> Bool { a.rawValue == b.rawValue }

    /// The system's text, such as "No such file or directory".
    @usableFromInline package var description: String { String(cString: strerror(rawValue)) }

    package static var addressInUse: Errno { Errno(EADDRINUSE) }
    package static var addressNotAvailable: Errno { Errno(EADDRNOTAVAIL) }
    package static var addressFamilyNotSupported: Errno { Errno(EAFNOSUPPORT) }
    package static var brokenPipe: Errno { Errno(EPIPE) }
    package static var connectionAborted: Errno { Errno(ECONNABORTED) }
    package static var connectionRefused: Errno { Errno(ECONNREFUSED) }
    package static var connectionReset: Errno { Errno(ECONNRESET) }
    package static var directoryNotEmpty: Errno { Errno(ENOTEMPTY) }
    package static var fileExists: Errno { Errno(EEXIST) }
    package static var ioError: Errno { Errno(EIO) }
    package static var noBufferSpace: Errno { Errno(ENOBUFS) }
    package static var noMemory: Errno { Errno(ENOMEM) }
    package static var noSpace: Errno { Errno(ENOSPC) }
    package static var noSuchFile: Errno { Errno(ENOENT) }
    package static var notConnected: Errno { Errno(ENOTCONN) }
    package static var notDirectory: Errno { Errno(ENOTDIR) }
    package static var permissionDenied: Errno { Errno(EACCES) }
    package static var protocolError: Errno { Errno(EPROTO) }
    package static var quotaExceeded: Errno { Errno(EDQUOT) }
    package static var timedOut: Errno { Errno(ETIMEDOUT) }
    package static var tooManyLinks: Errno { Errno(EMLINK) }
    package static var tooManyOpenFiles: Errno { Errno(EMFILE) }
    package static var tooManyOpenFilesInSystem: Errno { Errno(ENFILE) }
    /// Also the timeout of a blocking socket.
    @inlinable package static var wouldBlock: Errno { Errno(EAGAIN) }
}

/// Makes a call that returns -1 and sets `errno` if it fails.
@inlinable @discardableResult
func checked<Result: SignedInteger>(_ call: () -> Result) throws(Errno) -> Result {
    let result = call()
    let error = errno
    guard result != -1 else { throw Errno(error) }
    return result
}

/// Like `checked`, but repeats the call if a signal interrupts it.
@inlinable @discardableResult
func retrying<Result: SignedInteger>(_ call: () -> Result) throws(Errno) -> Result {
    while true {
        do { return try checked(call) } catch { guard error.rawValue == EINTR else { throw error } }
    }
}

/// Like `checked`, but returns false if the file system does not have the operation, as SMB may not.
func ifSupported(_ call: () -> Int32) throws(Errno) -> Bool {
    do { try checked(call) } catch {
        guard [ENOTSUP, EOPNOTSUPP, ENOTTY, EINVAL].contains(error.rawValue) else { throw error }
        return false
    }
    return true
}
