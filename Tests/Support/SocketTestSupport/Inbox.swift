/// Passes values from actors to one waiting test, in order.
package final class Inbox<Element: Sendable>: Sendable {
    private let stream: AsyncStream<Element>
    private let continuation: AsyncStream<Element>.Continuation

    package init() { (stream, continuation) = AsyncStream.makeStream(of: Element.self) }

    package func add(_ element: Element) { continuation.yield(element) }

    /// Waits for the next element. Only the suite's time limit ends the wait.
    package func next() async -> Element {
        for await element in stream { return element }
        preconditionFailure("the inbox never finishes")
    }

    /// Waits for the next element that `transform` accepts, and drops those before it.
    package func first<Result>(_ transform: (Element) -> Result?) async -> Result {
        while true {
            if let result = transform(await next()) { return result }
        }
    }
}
