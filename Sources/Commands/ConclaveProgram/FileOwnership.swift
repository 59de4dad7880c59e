#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

/// The owner, group and permissions of a file. A file that replaces another one gets them, also if root writes it.
package struct FileOwnership: Equatable {
    package let user: UInt32
    private let group: UInt32
    private let mode: UInt32

    /// Nil if there is no such file.
    package init?(of path: String) {
        var status = stat()
        guard stat(path, &status) == 0 else { return nil }
        user = status.st_uid
        group = status.st_gid
        mode = UInt32(status.st_mode & 0o7777)
    }

    /// Durable when it returns. Refuses links, because the directory's owner could point them at any file.
    package func give(to path: String) throws(CommandFailure) {
        let descriptor = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
        guard descriptor >= 0 else { throw ioFailure("cannot open \(path)", errno) }
        defer { close(descriptor) }
        guard give(to: descriptor), fsync(descriptor) == 0 else {
            throw ioFailure("cannot give \(path) to user \(user). Run the command as that user or as root", errno)
        }
    }

    /// Returns false and sets `errno` if the file cannot get the owner or the permissions.
    func give(to descriptor: Int32) -> Bool {
        var status = stat()
        guard fstat(descriptor, &status) == 0 else { return false }
        guard status.st_nlink == 1 || status.st_mode & S_IFMT == S_IFDIR else {
            errno = EMLINK
            return false
        }
        var mode = mode
        if status.st_uid != user || status.st_gid != group, fchown(descriptor, user, group) != 0 {
            guard status.st_uid == user else { return false }
            // The owner is not a member of the group. Another group must not get its rights.
            mode &= ~0o2070
        }
        return UInt32(status.st_mode & 0o7777) == mode || fchmod(descriptor, mode_t(mode)) == 0
    }
}
