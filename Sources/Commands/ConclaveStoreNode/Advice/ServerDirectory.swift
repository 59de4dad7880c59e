package import ConclaveRaftLog
import ConclaveProgram
import ConclaveRaft
import ConclaveSystem
package import RaftCore

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// A server's directory, and what is left in it. Nothing here changes a file.
package struct ServerDirectory {
    /// At most this many names beside a directory are examined.
    private static let neighbourLimit = 10_000

    /// Absolute, and without symbolic links if the directory exists.
    package let path: String
    /// Absolute, and may be a symbolic link. The rest of the cluster may be beside the link or beside `path`.
    package let givenPath: String
    package let remains: LogRemains

    /// Reads all its data.
    package init(_ path: String) {
        self.path = FileSystem.resolve(path) ?? ShellCommand.absolute(path)
        givenPath = Self.isLink(path) ? ShellCommand.absolute(path) : self.path
        remains = Self.disk(path).map(LogRemains.init(on:)) ?? LogRemains()
    }

    package var id: NodeID? { remains.identity?.node }

    /// The newest of `relatives` for each other id, ordered by id.
    package func neighbours(among relatives: [ServerDirectory]) -> [ServerDirectory] {
        var found: [NodeID: ServerDirectory] = [:]
        for directory in relatives {
            guard let other = directory.id, other != id else { continue }
            if directory.remains.last >= found[other]?.remains.last ?? .start { found[other] = directory }
        }
        return found.sorted { $0.key < $1.key }.map(\.value)
    }

    /// The directories of the same cluster's other servers in the same parent, including this server's replacement.
    ///
    /// `NAME.suffix` beside `NAME` is a copy, or data that was set aside. It never counts. Neither does the data
    /// of a server that was removed or replaced, unless its log is newer than this one.
    package func relatives() -> [ServerDirectory] {
        guard let own = remains.identity else { return [] }
        let parents = Set([path, givenPath].compactMap { FileSystem.resolve(parentDirectory(of: $0)) })
        var related: [ServerDirectory] = []
        for candidate in parents.sorted().flatMap(Self.originals(in:)) {
            guard let disk = Self.disk(candidate), let other = try? WriteAheadLog.identity(on: disk),
                other.cluster == own.cluster, other.node != own.node || other.incarnation != own.incarnation
            else { continue }
            // Clusters without a chosen id or name all have the same id.
            let directory = ServerDirectory(disk.location)
            let isListed = directory.isMember(of: remains.members) || isMember(of: directory.remains.members)
            if isListed && other.node != own.node || sharesMember(with: directory) { related.append(directory) }
        }
        let members = Self.members(in: [self] + related)
        return related.filter { $0.isMember(of: members) || $0.remains.last > remains.last }
    }

    /// The paths in `parent`, except those of copies.
    private static func originals(in parent: String) -> [String] {
        let all = Set(names(in: parent).prefix(neighbourLimit))
        let originals = all.filter { name in
            !name.indices.contains { name[$0] == "." && all.contains(String(name[..<$0])) }
        }
        return originals.sorted().map { "\(parent)/\($0)" }
    }

    /// Incarnations are random, so two logs that record the same one belong to one cluster.
    private func sharesMember(with other: ServerDirectory) -> Bool {
        (remains.members?.records ?? []).contains { record in
            record.incarnation != nil && record.incarnation == other.remains.members?.record(of: record.id)?.incarnation
        }
    }

    /// The members according to the directory with the newest log.
    package static func members(in directories: [ServerDirectory]) -> Configuration? {
        directories.filter { $0.remains.members != nil }.max { $0.remains.last < $1.remains.last }?.remains.members
    }

    /// The names of a server's data in `directory`, sorted.
    package static func dataFiles(in directory: String) -> [String] {
        names(in: directory).filter(isDataFile)
    }

    package static func isDataFile(_ name: String) -> Bool {
        WriteAheadLog.isDataFile(name) || name.hasPrefix(RaftStorage.restoredPrefix) || JoinFile.isName(name)
    }

    package static func isLink(_ path: String) -> Bool {
        (try? FileStatus(of: path, followsLinks: false))?.isSymbolicLink == true
    }

    /// The shell command that moves a server's data into a new subdirectory. Nil if there is nothing to do.
    ///
    /// The directory itself stays, because it may be a mount point or a link, or hold other files.
    package static func commandToEmpty(_ directory: String, leaving joinFile: JoinFile? = nil) -> String? {
        let steps = [commandToSetAside(directory), joinFile.map { "touch \($0.name)" }].compactMap { $0 }
        guard !steps.isEmpty else { return nil }
        return "(cd \(ShellCommand.absolute(directory).shellQuoted) && \(steps.joined(separator: " && ")))"
    }

    private static func commandToSetAside(_ directory: String) -> String? {
        let patterns = Set(dataFiles(in: directory).map { $0.contains("-") ? "\($0.prefix { $0 != "-" })-*" : $0 })
        guard !patterns.isEmpty else { return nil }
        let taken = Set(names(in: directory))
        var aside = "set-aside"
        var number = 1
        while taken.contains(aside) {
            number += 1
            aside = "set-aside-\(number)"
        }
        return "mkdir \(aside) && mv \(patterns.sorted().joined(separator: " ")) \(aside)"
    }

    /// Whether these members accept a server with this directory.
    package func isMember(of members: Configuration?) -> Bool {
        guard let own = remains.identity, let members, members.members.contains(own.node) else { return false }
        return members.listing(of: own.node).allows(own.incarnation)
    }

    private static func names(in directory: String) -> [String] {
        ((try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []).sorted()
    }

    private static func disk(_ path: String) -> PosixDisk? {
        try? PosixDisk(directory: path, createIfMissing: false, opensReadOnly: true)
    }
}
