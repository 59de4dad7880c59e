import RaftCore

extension SnapshotReader {
    /// Why this backup must not replace a file, as words that follow the file's name. Nil if it may.
    ///
    /// A cluster that begins again after a lost disk has the old name, but none of the old data directories.
    package func rejectionReason(toReplacing name: String, on disk: any Disk) -> String? {
        do {
            guard try disk.list().contains(name) else { return nil }
            let old = try SnapshotReader(copy: name, on: disk)
            let directories = try old.incarnations()
            guard old.cluster == cluster, try directories.isEmpty || !directories.isDisjoint(with: incarnations())
            else {
                return "is the backup of another cluster, or of servers that have all lost their data or been replaced"
            }
            return old.info.position.index > info.position.index ? "is a backup with later data than this one" : nil
        } catch LogError.snapshotDamaged {
            return nil
        } catch {
            return "may be another cluster's backup, and cannot be read (\(error))"
        }
    }

    private func incarnations() throws -> Set<UInt64> {
        Set(Configuration(decoding: try configuration())?.records.compactMap(\.incarnation) ?? [])
    }
}
