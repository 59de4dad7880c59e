#if canImport(Glibc)
    import Glibc
#else
    import Darwin
    import MachO
#endif

/// The launcher's executable path. Restarted servers run whatever is there now, which allows rolling upgrades.
package struct ProgramFile {
    /// A path to the running program that stays valid if its file is replaced or deleted. Nil if the system has none.
    package static let running: String? = {
        #if canImport(Glibc)
            "/proc/self/exe"
        #else
            nil
        #endif
    }()

    package let path: String
    /// The identity of the file when the launcher started.
    private let original: [UInt64]?

    /// Call this when the process starts, before the file can be replaced.
    package init(arguments: [String] = CommandLine.arguments) {
        let own = Self.ownPath() ?? arguments.first ?? "conclave"
        let original = Self.identity(of: Self.running ?? own)
        self.original = original
        // Keeps a symbolic link as the path, because an upgrade may change the link.
        let candidates = Self.candidates(arguments.first ?? "")
        path = candidates.first { Self.identity(of: $0) == original } ?? own
    }

    /// The word that starts this program in a shell, for commands that the launcher suggests.
    static var typed: String { shellWord(CommandLine.arguments.first ?? "conclave") }

    /// Whether the path now refers to a file other than the running one.
    var isReplaced: Bool { current != original }

    /// The identity of the file that is there now. Nil if the file is missing.
    var current: [UInt64]? { Self.identity(of: path) }

    private static func candidates(_ name: String) -> [String] {
        if name.contains("/") || name.isEmpty { return [name] }
        let folders = getenv("PATH").map { String(cString: $0) } ?? ""
        return folders.split(separator: ":").map { "\($0)/\(name)" }
    }

    private static func identity(of path: String) -> [UInt64]? {
        var status = stat()
        guard stat(path, &status) == 0 else { return nil }
        // Include the modification time, because `cp` over an existing file keeps the inode.
        #if canImport(Glibc)
            let modified = status.st_mtim
        #else
            let modified = status.st_mtimespec
        #endif
        let fields: [any BinaryInteger] = [status.st_dev, status.st_ino, modified.tv_sec, modified.tv_nsec]
        return fields.map { UInt64(truncatingIfNeeded: $0) }
    }

    /// The path of the running program, without symbolic links.
    private static func ownPath() -> String? {
        #if canImport(Glibc)
            var buffer = [CChar](repeating: 0, count: 4096)
            let length = readlink("/proc/self/exe", &buffer, buffer.count)
            guard length > 0 else { return nil }
            return String(decoding: buffer[..<length].map(UInt8.init(truncatingIfNeeded:)), as: UTF8.self)
        #else
            var size = UInt32(4096)
            var buffer = [CChar](repeating: 0, count: Int(size))
            guard _NSGetExecutablePath(&buffer, &size) == 0 else { return nil }
            return String(decoding: buffer.prefix { $0 != 0 }.map(UInt8.init(truncatingIfNeeded:)), as: UTF8.self)
        #endif
    }
}
