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
            do throws(Errno) { try lock(.open(path, .directory)) } catch {
                // Some network file systems lock only files.
                if error == .wouldBlock { throw error }
            }
            try lock(.open(file, [.readWrite, .create], permissions: 0o600))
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

    func close() { for descriptor in descriptors.reversed() { descriptor.close() } }

    private mutating func lock(_ descriptor: FileDescriptor) throws(Errno) {
        descriptors.append(descriptor)
        try descriptor.lock()
    }
}
