import ConclavePlatform

#if os(Linux)
    import Glibc
#else
    import Darwin
#endif

extension FileDescriptor {
    /// Makes a file with its attributes, or the names in a directory, survive a power failure (rule P33).
    package func sync() throws(Errno) {
        #if !os(Linux)
            // On macOS, `fsync` leaves the data in the drive's cache. On a network volume it may be all that there is.
            if try ifSupported({ fcntl(rawValue, F_FULLFSYNC) }) { return }
        #endif
        try checked { fsync(rawValue) }
    }

    /// Like `sync`, but may leave out attributes that are not needed to read the content.
    package func syncContent() throws(Errno) {
        #if os(Linux)
            try checked { fdatasync(rawValue) }
        #else
            try sync()
        #endif
    }

    /// Shortens the file, or extends it with zeros.
    package func resize(to sizeBytes: Int) throws(Errno) { try retrying { ftruncate(rawValue, off_t(sizeBytes)) } }

    /// Extends a shorter file with zeros, and takes their space now if the file system can.
    package func reserve(_ sizeBytes: Int) throws(Errno) {
        #if os(Linux)
            var code: Int32
            repeat { code = posix_fallocate(rawValue, 0, off_t(sizeBytes)) } while code == EINTR
            guard code == 0 else { throw Errno(code) }
        #else
            let growth = sizeBytes - (try status().sizeBytes)
            guard growth > 0 else { return }
            var request = fstore_t(
                fst_flags: UInt32(F_ALLOCATEALL),
                fst_posmode: F_PEOFPOSMODE,
                fst_offset: 0,
                fst_length: off_t(growth),
                fst_bytesalloc: 0
            )
            _ = try ifSupported { fcntl(rawValue, F_PREALLOCATE, &request) }
            try resize(to: sizeBytes)
        #endif
    }

    /// Makes the next read come from the disk. Returns false if the system cannot do that.
    package func dropCache() -> Bool {
        #if os(Linux)
            Platform.usesLinuxFeatures && posix_fadvise(rawValue, 0, 0, POSIX_FADV_DONTNEED) == 0
        #else
            false
        #endif
    }

    /// Whether the file system writes each change to a new place, as APFS on macOS does.
    package var copiesOnWrite: Bool { !Platform.usesLinuxFeatures || conclave_copies_on_write(rawValue) != 0 }
}
