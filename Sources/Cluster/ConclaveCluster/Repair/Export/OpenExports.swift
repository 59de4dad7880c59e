import Conclave

/// The exports that wait for the request of their next page.
final class OpenExports: Sendable {
    /// One more ends the export that has been idle for longest.
    static let limit = 8
    static let idleTime = Duration.seconds(600)

    private struct Entry {
        /// The `next` of its latest page.
        let cursor: String
        let export: StateExport
        let expiry: Task<Void, Never>
    }

    /// The longest idle first.
    private let entries = Guarded<[Entry]>([])
    private let lastNumber = Guarded(0)

    var count: Int { entries.withLock { $0.count } }

    deinit { for entry in entries.withLock({ $0 }) { entry.expiry.cancel() } }

    /// Returns the cursor that continues the export.
    func keep(_ export: StateExport, on local: LocalServer) -> String {
        let number = lastNumber.withLock { number in
            number += 1
            return number
        }
        let cursor = Self.prefix(of: local) + String(number)
        let clock = local.system.clock
        let expiry = Task(executorPreference: local.system.taskExecutor) { [weak self] in
            // A shutdown ends the sleep too. An export refers to its cluster, so neither would be freed otherwise.
            try? await clock.sleep(for: Self.idleTime)
            self?.remove(cursor)
        }
        let ended = entries.withLock { entries in
            entries.append(Entry(cursor: cursor, export: export, expiry: expiry))
            return entries.count > Self.limit ? entries.removeFirst() : nil
        }
        ended?.expiry.cancel()
        return cursor
    }

    /// - Throws: with `conflict` if this server does not have the export.
    func export(at cursor: String, on local: LocalServer) throws(ClusterError) -> StateExport {
        if let export = entries.withLock({ $0.first { $0.cursor == cursor }?.export }) { return export }
        guard cursor.hasPrefix(Self.prefix(of: local)) else {
            throw .exportOfOtherServer
        }
        let causes = "it was idle for ten minutes, more than \(Self.limit) were open, or this page was fetched before"
        throw ClusterError(.conflict, "the export has expired: \(causes). Export again")
    }

    func remove(_ cursor: String) {
        let removed = entries.withLock { entries in
            entries.firstIndex { $0.cursor == cursor }.map { entries.remove(at: $0) }
        }
        removed?.expiry.cancel()
    }

    private static func prefix(of local: LocalServer) -> String { String(local.process, radix: 16) + "-" }
}

extension ClusterError {
    /// The error for a page that a proxy has passed to the wrong inspector.
    package static let exportOfOtherServer = ClusterError(
        .conflict,
        "another server has begun this export, or this one has restarted. Export again"
    )
}
