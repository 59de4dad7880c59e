import ConclaveProgram
import ConclaveSystem

/// The advisory lock on a cluster's directory. It ends with the process, even after a crash.
///
/// A script may remove the lock file, so the directory itself is locked too. Releases up to 0.4.0 lock only the file.
struct LauncherLock {
    private var descriptors: [FileDescriptor] = []

    init(_ path: String) throws(CommandFailure) {
        let file = "\(path)/\(DataDirectory.lockName)"
        do throws(Errno) {
            if let folder = try? keep(.open(path, .directory)), !folder.lockDirectory() { throw .wouldBlock }
            try keep(.open(file, [.readWrite, .create], permissions: 0o600)).lock()
        } catch {
            close()
            guard error == .wouldBlock else { throw CommandFailure(cannot: "lock \(file)", error) }
            throw CommandFailure(
                code: .unavailable,
                message: """
                    another 'conclave cluster' is running on \(path); stop it, or choose another directory with \
                    --data DIR (and other ports with --port)
                    """
            )
        }
    }

    func close() { for descriptor in descriptors.reversed() { descriptor.unlockAndClose() } }

    private mutating func keep(_ descriptor: FileDescriptor) -> FileDescriptor {
        descriptors.append(descriptor)
        return descriptor
    }
}
