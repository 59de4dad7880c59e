// swift-format-ignore-file: AlwaysUseLowerCamelCase
// Declares the C functions that only Linux has, so that their callers compile for macOS too. They ask `Platform` first.

#if !os(Linux)

    public import ConclavePlatform

    private func onlyLinux(_ name: String = #function) -> Never { preconditionFailure("only Linux has \(name)") }

    func conclave_epoll_create() -> Int32 { onlyLinux() }
    func conclave_epoll_add(_: Int32, _: Int32, _: Int32, _: UInt64) -> Int32 { onlyLinux() }
    func conclave_epoll_modify(_: Int32, _: Int32, _: Int32, _: UInt64) -> Int32 { onlyLinux() }
    func conclave_epoll_remove(_: Int32, _: Int32) -> Int32 { onlyLinux() }
    func conclave_epoll_nest(_: Int32, _: Int32, _: UInt64) -> Int32 { onlyLinux() }
    func conclave_epoll_follow(_: Int32, _: Int32, _: Int32) -> Int32 { onlyLinux() }
    @usableFromInline
    func conclave_epoll_wait(_: Int32, _: inout [conclave_epoll_event], _: Int32, _: Int32) -> Int32 { onlyLinux() }
    func conclave_eventfd_create() -> Int32 { onlyLinux() }
    func conclave_eventfd_signal(_: Int32) { onlyLinux() }
    func conclave_eventfd_clear(_: Int32) { onlyLinux() }
    func conclave_timerfd_create() -> Int32 { onlyLinux() }
    func conclave_timerfd_set(_: Int32, _: UInt64) { onlyLinux() }
    func conclave_timerfd_take(_: Int32) -> Int32 { onlyLinux() }
    func conclave_open_direct(_: Int32, _: String) -> Int32 { onlyLinux() }
    func conclave_copies_on_write(_: Int32) -> Int32 { onlyLinux() }
    func conclave_inode(_: Int32, _: String, _: inout UInt64) -> Int32 { onlyLinux() }
    func conclave_aio_create() -> UInt { onlyLinux() }
    func conclave_aio_destroy(_: UInt) { onlyLinux() }
    func conclave_aio_write(_: UInt, _: Int32, _: UnsafeRawPointer?, _: Int, _: Int64, _: Int32) -> Int32 {
        onlyLinux()
    }
    func conclave_aio_wait(_: UInt) -> Int64 { onlyLinux() }
    func conclave_trap_domain_create(_: Int32, _: Int32, _: conclave_trap_blame?) -> OpaquePointer? { onlyLinux() }
    func conclave_trap_domain_descriptor(_: OpaquePointer) -> Int32 { onlyLinux() }
    func conclave_trap_domain_take(_: OpaquePointer, _: inout conclave_trap) -> Int32 { onlyLinux() }
    func conclave_trap_domain_enter(_: OpaquePointer) -> Int32 { onlyLinux() }
    func conclave_trap_domain_leave() { onlyLinux() }
    func conclave_trap_domain_destroy(_: OpaquePointer) { onlyLinux() }

#endif
