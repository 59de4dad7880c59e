/// Lets the remote calls of one distributed actor enter it one at a time.
///
/// Swift runs each call that waits in an actor, even if its task is cancelled. So calls wait here, where a stop can
/// still refuse them.
struct CallQueue {
    struct Entry: Sendable {
        fileprivate let previous: AsyncStream<Never>?
        fileprivate let own: AsyncStream<Never>.Continuation

        /// Returns when the previous entry has left, or the task is cancelled.
        func waitUntilFirst() async {
            var iterator = previous?.makeAsyncIterator()
            _ = await iterator?.next()
        }

        /// Further calls do nothing.
        func leave() { own.finish() }
    }

    private var last: AsyncStream<Never>?

    mutating func append() -> Entry {
        let (stream, continuation) = AsyncStream<Never>.makeStream()
        return Entry(previous: exchange(&last, with: stream), own: continuation)
    }
}
