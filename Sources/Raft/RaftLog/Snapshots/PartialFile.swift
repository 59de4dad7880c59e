package import ConclaveSystem

/// A file that is written under a temporary name, and that only its owner can read.
///
/// Its writer holds a lock on it. So the next writer can tell what a killed process has left, and remove that.
package final class PartialFile: Sendable {
    private static let infix = ".partial-"

    package let path: String
    package let descriptor: FileDescriptor

    package init(for target: String) throws(Errno) {
        Self.removeAbandoned(of: target)
        let path = target + Self.infix + String(UInt64.random(in: .min ... .max), radix: 16)
        descriptor = try FileDescriptor.open(path, [.readWrite, .createNew], permissions: 0o600)
        self.path = path
        // On a file system without locks, no file counts as abandoned.
        try? descriptor.lock()
    }

    deinit { descriptor.unlockAndClose() }

    /// Does nothing once the file is renamed.
    package func discard() { try? FileSystem.remove(path) }

    private static func removeAbandoned(of target: String) {
        let (directory, start) = FileSystem.split(target + infix)
        for name in (try? FileSystem.list(directory)) ?? [] where name.utf8.starts(with: start.utf8) {
            let suffix = String(decoding: name.utf8.dropFirst(start.utf8.count), as: UTF8.self)
            guard UInt64(suffix, radix: 16) != nil,
                let file = try? FileDescriptor.open(target + infix + suffix, [.readWrite, .noFollow, .nonBlocking])
            else { continue }
            if (try? file.lock()) != nil { try? FileSystem.remove(target + infix + suffix) }
            file.unlockAndClose()
        }
    }
}
