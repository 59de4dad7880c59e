import ConclaveSystem

/// The owner, group and permissions of a file. A file that replaces another one gets them, also if root writes it.
package struct FileOwnership: Equatable {
    package let user: UInt32
    private let group: UInt32
    private var mode: UInt32

    /// Nil if there is no such file.
    package init?(of path: String) {
        guard let status = try? FileStatus(of: path) else { return nil }
        user = status.user
        group = status.group
        mode = status.permissions
    }

    /// For a file in the directory that has this ownership.
    package var forFile: FileOwnership {
        var file = self
        file.mode &= 0o666
        return file
    }

    /// Durable when it returns. Refuses links, because the directory's owner could point them at any file.
    package func give(to path: String) throws(CommandFailure) {
        let file = try attempt("open \(path)", FileDescriptor.open(path, [.readOnly, .noFollow, .nonBlocking]))
        defer { file.close() }
        do throws(Errno) {
            try give(to: file)
            try file.sync()
        } catch {
            throw CommandFailure(cannot: "give \(path) to user \(user). Run the command as that user or as root", error)
        }
    }

    func give(to file: FileDescriptor) throws(Errno) {
        let status = try file.status()
        guard status.linkCount == 1 || status.isDirectory else { throw .tooManyLinks }
        var mode = mode
        if status.user != user || status.group != group {
            do { try file.setOwner(user: user, group: group) } catch {
                guard status.user == user else { throw error }
                // The owner is not a member of the group. Another group must not get its rights.
                mode &= ~0o2070
            }
        }
        if status.permissions != mode { try file.setPermissions(mode) }
    }
}
