#if os(Linux)
    import Glibc
#else
    import Darwin
#endif

package enum DiskSpace {
    /// The space that an unprivileged process can still use on the file system of an open file. Nil if it is unknown.
    package static func freeBytes(around file: FileDescriptor) -> Int? {
        var status = statvfs()
        // Some file systems in user space report no blocks at all.
        guard fstatvfs(file.rawValue, &status) == 0, status.f_blocks > 0 else { return nil }
        let bytes = Int(clamping: status.f_bavail).multipliedReportingOverflow(by: Int(clamping: status.f_frsize))
        return bytes.overflow ? .max : bytes.partialValue
    }
}
