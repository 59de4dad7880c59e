extension WriteAheadLog {
    /// Says what a restart would not find. Nil if all files that the log needs are in place. Changes nothing.
    package func missingData() -> String? {
        guard disk.isAtLocation else { return "\(disk.location) was deleted or moved" }
        if files.isActiveFileGone { return "\(disk.location)/\(files.active.file.name) was deleted or replaced" }
        for name in files.names + [snapshot?.fileName].compactMap({ $0 }) {
            do { _ = try disk.inode(of: name) } catch { return "\(error)" }
        }
        return nil
    }
}
