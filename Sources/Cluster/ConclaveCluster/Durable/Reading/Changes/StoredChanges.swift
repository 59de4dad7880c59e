import ConclaveClusterState

extension DurableDirectory {
    /// Like ``ActorCluster/changes(of:after:timeout:)``, for a kind whose type this server need not know.
    ///
    /// Without a position, the sequence also throws `notFound` for a kind that neither the cluster nor this server has.
    package func changes(of kind: String, after position: String? = nil, timeout: Duration = .seconds(10))
        -> StoredChanges
    {
        StoredChanges(self, kind: kind, after: position, requiresKnownKind: true, timeout: timeout)
    }

    /// Whether the cluster records the deletions of a kind. If so, `changes` writes nothing to the log.
    package func isFollowed(_ kind: String, timeout: Duration = .seconds(10)) async throws -> Bool {
        let kind = try ClusterName(ofActors: kind)
        return try await read(timeout) { $0.feeds.kinds[kind] != nil }
    }
}

/// The stored states of one kind, in pages. ``DurableChanges`` has the guarantees and the errors.
package struct StoredChanges: AsyncSequence, Sendable {
    package struct Change: Sendable {
        let kind: ClusterName
        let name: ClusterName
        /// Nil for a deletion.
        let stored: StoredState?
        /// A `DecodedState`, if the reader has a type that can use the state.
        var decoded: (any AnyObject & Sendable)?
        /// The hashes of the fields that this type has not read.
        var unread: [UInt64] = []
        /// Set if this type cannot decode the state.
        var failure: SkippedFields.Failure?

        var actor: ActorKey { ActorKey(kind: kind, key: name) }

        package var key: String { name.text }

        /// Nil for a deletion.
        package var storedJSON: String? { stored.map { untypedJSON($0.bytes) } }
    }

    package struct Page: Sendable {
        package let changes: [Change]
        /// The position after this page.
        package let end: String
        /// How many changes follow, up to and including the next current page.
        package let remainingCount: Int
        /// `DurableTable.origin`, for the lines of an export.
        package let origin: String?

        package var isCurrent: Bool { remainingCount == 0 }
    }

    /// A copy continues from the same place.
    package struct AsyncIterator: AsyncIteratorProtocol, Sendable {
        private enum Phase {
            case new
            case open(ChangeReader)
            case ended
        }

        private let sequence: StoredChanges
        private var phase = Phase.new

        fileprivate init(_ sequence: StoredChanges) { self.sequence = sequence }

        /// Returns nil after it has thrown.
        package mutating func next() async throws -> Page? {
            var reader: ChangeReader
            switch exchange(&phase, with: .ended) {
            case .new: reader = try await sequence.open()
            case .open(let open): reader = open
            case .ended: return nil
            }
            let page = try await reader.nextPage()
            phase = .open(reader)
            return page
        }
    }

    let directory: DurableDirectory
    /// Nil for a reader that takes all that is stored.
    var type: ReaderType?
    private let kind: String
    private let position: String?
    private let requiresKnownKind: Bool
    private let timeout: Duration

    init(
        _ directory: DurableDirectory,
        kind: String,
        after position: String?,
        requiresKnownKind: Bool,
        timeout: Duration
    ) {
        self.directory = directory
        self.kind = kind
        self.position = position
        self.requiresKnownKind = requiresKnownKind
        self.timeout = timeout
    }

    package func makeAsyncIterator() -> AsyncIterator { AsyncIterator(self) }

    private func open() async throws -> ChangeReader {
        var reader = ChangeReader(directory, kind: try ClusterName(ofActors: kind), type: type)
        try await reader.follow(after: position, requiresKnownKind: requiresKnownKind, timeout: timeout)
        return reader
    }
}
