import ConclaveRaft
import ConclaveText
import RaftCore

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

extension ActorClusterOptions {
    /// Fills the storage from `restoreFrom`, unless it has data. It blocks. Returns whether it has restored.
    ///
    /// A server may lose its disk long after the restore. A second restore would then start a second cluster of this
    /// name, with old data. So a file beside the backup lists the names under which it has been restored.
    @discardableResult
    package func restoreIfDue() throws -> Bool {
        guard let backup = restoreFrom else { return false }
        let record = backup + ".restored"
        let names = (try? String(contentsOfFile: record, encoding: .utf8))?.utf8.split(separator: UInt8(ascii: "\n"))
        let isRecorded = names?.contains { $0.elementsEqual(name.jsonQuoted.utf8) } == true
        let lines = (names ?? []).map { String(decoding: $0, as: UTF8.self) } + [name.jsonQuoted, ""]
        func write(_ lines: [String]) throws {
            try Data(lines.joined(separator: "\n").utf8).write(to: URL(filePath: record), options: .atomic)
        }
        guard !storage.hasData else {
            // A crash may have come between the restore and its record.
            if !isRecorded, names != nil, try storage.restoreTime() != nil { try? write(lines) }
            return false
        }
        guard try raftOptions().members == [id] else { return false }
        guard !isRecorded else {
            let text = "\(backup) has been restored as the cluster '\(name)' before, and this server's data is gone"
            let advice = "Let it join the other servers, or choose a new cluster name to restore again"
            throw ClusterError(.invalid, "\(text). \(advice)")
        }
        guard FileManager.default.fileExists(atPath: backup) else {
            throw ClusterError(.invalid, "the storage is empty, and the backup \(backup) does not exist")
        }
        do { try write(lines.dropLast(2) + [""]) } catch {
            throw ClusterError(.invalid, "\(record) cannot be written. Copy the backup to a writable directory")
        }
        try storage.restore(backup: backup, cluster: name, id: id)
        try write(lines)
        return true
    }
}

extension RaftStorage {
    /// False if it is empty, or holds an interrupted restore. `restore` checks that again under the lock.
    fileprivate var hasData: Bool {
        guard let names = try? FileManager.default.contentsOfDirectory(atPath: location) else {
            // It is in memory, or does not exist.
            return (try? restoreTime()) != nil
        }
        return !names.contains("INCOMPLETE") && names.contains { $0 != "LOCK" && $0 != "lost+found" }
    }
}
