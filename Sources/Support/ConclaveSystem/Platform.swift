import ConclavePlatform

/// What the operating system offers. Other modules ask these values, and have no `#if` for a platform.
package enum Platform {
    /// Whether workers wait in an `Epoll`, and the kernel syncs logs in the background. Otherwise Dispatch watches the
    /// sockets and timers, and a sync blocks a thread.
    package static var hasEpoll: Bool { usesLinuxFeatures }

    /// Whether a `TrapDomain` can be made.
    package static var hasTrapIsolation: Bool { usesLinuxFeatures }

    /// Whether `SystemClock.monotonicNanoseconds` may advance while the machine sleeps. `DispatchTime` never does.
    package static var monotonicClockCountsSleep: Bool { !usesLinuxFeatures }

    /// False on macOS, and in tests of its paths: see ConclavePortable.h.
    static var usesLinuxFeatures: Bool { conclave_uses_linux_features() != 0 }

    #if os(Linux)
        /// Dispatch may use freed memory when a descriptor of a source hangs up: see issue 949 of
        /// swift-corelibs-libdispatch.
        package static let dispatchMishandlesHangUps = true
        /// Whether a socket can listen on the very address and port to which another one is bound.
        package static let sharesBoundAddresses = true
        package static let openSSLFiles = ["libssl.so.4", "libssl.so.3"]
        package static let openSSLPackage = "libssl3 on Debian and Ubuntu, openssl-libs on Fedora"
    #else
        package static let dispatchMishandlesHangUps = false
        package static let sharesBoundAddresses = false
        /// Whole paths, because macOS would look for a bare name in the working directory.
        package static let openSSLFiles = [4, 3].flatMap { version in
            ["/opt/homebrew/opt/openssl@\(version)", "/usr/local/opt/openssl@\(version)", "/opt/local"].map {
                "\($0)/lib/libssl.\(version).dylib"
            }
        }
        package static let openSSLPackage = "brew install openssl@3"
    #endif
}
