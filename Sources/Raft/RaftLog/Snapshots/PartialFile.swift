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

    deinit { descriptor.close() }

    /// Does nothing once the file is renamed.
    package func discard() { try? FileSystem.remove(path) }

    private static func removeAbandoned(of target: String) {
        let bytes = Array((target + infix).utf8)
        let start = bytes.lastIndex(of: UInt8(ascii: "/")).map { $0 + 1 } ?? 0
        let directory = start == 0 ? "./" : String(decoding: bytes[..<start], as: UTF8.self)
        for name in (try? FileSystem.list(directory)) ?? [] where name.utf8.starts(with: bytes[start...]) {
            let suffix = String(decoding: name.utf8.dropFirst(bytes.count - start), as: UTF8.self)
            guard UInt64(suffix, radix: 16) != nil,
                let file = try? FileDescriptor.open(directory + name, [.readWrite, .noFollow, .nonBlocking])
            else { continue }
            if (try? file.lock()) != nil { try? FileSystem.remove(directory + name) }
            file.close()
        }
    }
}
