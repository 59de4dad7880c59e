// Stands in for the Swift half of the C library's module. Only the signatures matter.
@_exported import Darwin

public var stdin: UnsafeMutablePointer<FILE> { fatalError() }
public var stdout: UnsafeMutablePointer<FILE> { fatalError() }
public var stderr: UnsafeMutablePointer<FILE> { fatalError() }
public let CLOCK_REALTIME = _CLOCK_REALTIME, CLOCK_MONOTONIC = _CLOCK_MONOTONIC
public let CLOCK_MONOTONIC_RAW = _CLOCK_MONOTONIC_RAW, CLOCK_UPTIME_RAW = _CLOCK_UPTIME_RAW
public let CLOCK_PROCESS_CPUTIME_ID = _CLOCK_PROCESS_CPUTIME_ID, CLOCK_THREAD_CPUTIME_ID = _CLOCK_THREAD_CPUTIME_ID
@available(*, unavailable) public func fork() -> Int32 { fatalError() }

public typealias _Handler = @convention(c) (Int32) -> Void
public var SIG_DFL: _Handler? { nil }
public var SIG_IGN: _Handler { fatalError() }
public var SIG_ERR: _Handler { fatalError() }
public var errno: Int32 { get { 0 } set {} }
public var environ: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?> { fatalError() }

public func open(_: UnsafePointer<CChar>, _: Int32) -> Int32 { 0 }
public func open(_: UnsafePointer<CChar>, _: Int32, _: mode_t) -> Int32 { 0 }
public func openat(_: Int32, _: UnsafePointer<CChar>, _: Int32) -> Int32 { 0 }
public func openat(_: Int32, _: UnsafePointer<CChar>, _: Int32, _: mode_t) -> Int32 { 0 }
public func fcntl(_: Int32, _: Int32) -> Int32 { 0 }
public func fcntl(_: Int32, _: Int32, _: Int32) -> Int32 { 0 }
public func fcntl(_: Int32, _: Int32, _: UnsafeMutableRawPointer) -> Int32 { 0 }
public func ioctl(_: Int32, _: UInt) -> Int32 { 0 }
public func ioctl(_: Int32, _: UInt, _: Int32) -> Int32 { 0 }
public func ioctl(_: Int32, _: UInt, _: UnsafeMutableRawPointer) -> Int32 { 0 }

public let S_IFMT: mode_t = 0, S_IFIFO: mode_t = 0, S_IFCHR: mode_t = 0, S_IFDIR: mode_t = 0, S_IFBLK: mode_t = 0
public let S_IFREG: mode_t = 0, S_IFLNK: mode_t = 0, S_IFSOCK: mode_t = 0
public let S_IRWXU: mode_t = 0, S_IRUSR: mode_t = 0, S_IWUSR: mode_t = 0, S_IXUSR: mode_t = 0
public let S_IRWXG: mode_t = 0, S_IRGRP: mode_t = 0, S_IWGRP: mode_t = 0, S_IXGRP: mode_t = 0
public let S_IRWXO: mode_t = 0, S_IROTH: mode_t = 0, S_IWOTH: mode_t = 0, S_IXOTH: mode_t = 0

public enum POSIXErrorCode: Int32, Sendable { case EPERM = 1, ENOENT = 2, EIO = 5, EINVAL = 22 }

extension timespec { public init(_: Duration) { fatalError() } }
extension timeval { public init(_: Duration) { fatalError() } }
extension Duration {
    public init(_: timespec) { fatalError() }
    public init(_: timeval) { fatalError() }
}
