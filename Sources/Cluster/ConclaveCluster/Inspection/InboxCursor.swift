import ConclaveClusterState

/// A position in the list of an inbox. It stays valid while other items come and go.
package struct InboxCursor: Comparable, Sendable {
    /// Messages that were set aside, timers or sends; then a timer's due time; then the id.
    private let numbers: [UInt64]

    init(_ item: InboxItem) {
        numbers =
            !item.reason.isEmpty
            ? [0, 0, item.id] : item.timer != nil ? [1, item.due.count, item.id] : [2, 0, item.id]
    }

    package init?(text: String) {
        let parts = text.split(separator: ".", omittingEmptySubsequences: false)
        numbers = parts.compactMap { UInt64($0) }
        guard parts.count == 3, numbers.count == 3 else { return nil }
    }

    var text: String { numbers.map(\.description).joined(separator: ".") }

    package static func < (a: Self, b: Self) -> Bool { a.numbers.lexicographicallyPrecedes(b.numbers) }
}
