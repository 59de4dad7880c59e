import ConclaveClusterState

// An import that began before table version 3 has neither a stored progress nor a guard.
extension ImportProgress {
    /// Adds the keys of the lines before `firstLine`.
    mutating func planUnknownLines(of request: Repair.Request, kind: ClusterName, in table: DurableTable) {
        let entries = table.repairs.unfinished(request)?.entries.values.filter { $0.line < firstLine } ?? []
        for entry in entries.sorted(by: { $0.line < $1.line }) {
            let isNew = table.state(of: ActorKey(kind: kind, key: entry.key)) == nil
            plan.add(isNew ? .addKey : .changeKey, entry.key)
        }
        keyCount += entries.count
        plan.warn("other inspectors have taken the lines before \(firstLine), so the plan lacks their fields")
    }

    /// Without a guard, the table knows an import by the first key that it has stored. If it stores none, this digest
    /// names the file.
    func requestWithoutChanges(for request: Repair.Request) -> Repair.Request {
        Repair.Request(id: request.id, digest: request.digest.mixed &+ content)
    }

    /// Whether `request` repeats an import that was committed without a guard.
    func repeatsUnguarded(_ earlier: Repair.Request, as request: Repair.Request) -> Bool {
        guard earlier == request else { return earlier == requestWithoutChanges(for: request) }
        return hasEarlierKey || firstLine > 1
    }
}
