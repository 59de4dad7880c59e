#if os(Linux)
    import Glibc
#else
    import Darwin
#endif

/// What `stat` says about a file.
package struct FileStatus {
    /// The same for all names of a file.
    package struct Identity: Hashable, Sendable {
        package let device: UInt64
        package let inode: UInt64
    }

    private var raw = stat()

    fileprivate init(_ fill: (inout stat) -> Int32) throws(Errno) { try checked { fill(&raw) } }

    package init(of path: String, followsLinks: Bool = true, in directory: FileDescriptor = .workingDirectory)
        throws(Errno)
    {
        try self.init { fstatat(directory.rawValue, path, &$0, followsLinks ? 0 : AT_SYMLINK_NOFOLLOW) }
    }

    package var identity: Identity {
        Identity(device: UInt64(truncatingIfNeeded: raw.st_dev), inode: UInt64(raw.st_ino))
    }
    package var isRegular: Bool { raw.st_mode & S_IFMT == S_IFREG }
    package var isDirectory: Bool { raw.st_mode & S_IFMT == S_IFDIR }
    package var isSymbolicLink: Bool { raw.st_mode & S_IFMT == S_IFLNK }
    package var isReadableByAll: Bool { raw.st_mode & S_IROTH != 0 }
    package var sizeBytes: Int { Int(raw.st_size) }
    package var linkCount: Int { Int(raw.st_nlink) }
    package var user: UInt32 { raw.st_uid }
    package var group: UInt32 { raw.st_gid }
    package var permissions: UInt32 { UInt32(raw.st_mode & 0o7777) }

    /// The time of the last change, since 1970.
    package var modified: Duration {
        #if os(Linux)
            let time = raw.st_mtim
        #else
            let time = raw.st_mtimespec
        #endif
        return .seconds(time.tv_sec) + .nanoseconds(time.tv_nsec)
    }
}

extension FileDescriptor {
    package func status() throws(Errno) -> FileStatus { try FileStatus { fstat(rawValue, &$0) } }

    package func setOwner(user: UInt32, group: UInt32) throws(Errno) { try checked { fchown(rawValue, user, group) } }

    /// Gives this file the owner and the group of another one. Does nothing unless the process runs as root.
    ///
    /// Refuses a file with a second name, because that owner could have linked any file. Open it with `noFollow`.
    package func adoptOwner(of other: FileStatus) throws(Errno) {
        guard CurrentProcess.effectiveUser == 0 else { return }
        let own = try status()
        guard own.user != other.user || own.group != other.group else { return }
        guard own.linkCount == 1 || own.isDirectory else { throw .tooManyLinks }
        try setOwner(user: other.user, group: other.group)
    }

    package func setPermissions(_ bits: UInt32) throws(Errno) { try checked { fchmod(rawValue, mode_t(bits)) } }
}
