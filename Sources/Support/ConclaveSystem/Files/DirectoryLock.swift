/// The advisory lock on a directory and on a file in it. It ends with the process, even after a crash.
///
/// A script may remove the file, so the directory itself is locked too. Some network file systems cannot lock a
/// directory.
package struct DirectoryLock: Hashable, Sendable {
    package let file: FileDescriptor
    package let directory: FileDescriptor?

    /// Takes ownership of both descriptors, even if it fails. Opens the file only if the directory is free.
    ///
    /// - Throws: `wouldBlock` if another descriptor holds one of the locks.
    package init(_ directory: FileDescriptor?, openFile: () throws(Errno) -> FileDescriptor) throws(Errno) {
        self.directory = directory
        do throws(Errno) {
            do throws(Errno) { try directory?.lock() } catch { if error == .wouldBlock { throw error } }
            file = try Self.locked(openFile())
        } catch {
            directory?.unlockAndClose()
            throw error
        }
    }

    package func close() {
        file.unlockAndClose()
        directory?.unlockAndClose()
    }

    private static func locked(_ file: FileDescriptor) throws(Errno) -> FileDescriptor {
        do { try file.lock() } catch {
            file.close()
            throw error
        }
        return file
    }
}
