import Conclave
public import RaftCore

/// The response to a query, from one node's own state.
public struct QueryAnswer<Response: Sendable>: Sendable {
    /// The last entry that the state includes. Nodes at the same index give the same response.
    public let index: LogIndex
    /// What the state machine has answered.
    public let response: Response
}

extension QueryAnswer: Equatable where Response: Equatable {}

/// The answers to a query as a node's state changes: see ``RaftNode/watch(_:)``.
///
/// - The first answer waits for a leader, and includes every command that was acknowledged before the iteration began.
///   So a restarted node shows none of the states through which it replays its log.
/// - Each later answer has a higher index, also when a snapshot replaces the state. An `Equatable` response that equals
///   the previous one is left out.
/// - The node runs the query only while the reader waits. So a slow reader skips states, and always gets the last one.
/// - A node that is cut off from its leader, or whose disk is full, gives no further answers until that ends.
///
/// Each iteration is a watch of its own. It ends only by an error: ``WatchError``, or `CancellationError`.
public struct QueryAnswers<Machine: StateMachine>: AsyncSequence, Sendable {
    /// A response with its index.
    public typealias Element = QueryAnswer<Machine.Response>

    let node: RaftNode<Machine>
    let query: Machine.Query

    /// One watch. It begins with the first call of `next`.
    public struct AsyncIterator: AsyncIteratorProtocol {
        private let answers: QueryAnswers
        private var last: QueryAnswer<Machine.Response>?
        private var hasThrown = false

        fileprivate init(_ answers: QueryAnswers) { self.answers = answers }

        /// Waits for the next answer. Returns nil only after it has thrown.
        public mutating func next() async throws -> QueryAnswer<Machine.Response>? {
            guard !hasThrown else { return nil }
            do { last = try await answers.answerWhileMember(after: last) } catch {
                hasThrown = true
                throw error
            }
            return last
        }
    }

    /// Returns an iterator that begins with the state at its first call.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(self) }

    /// Why a wait has ended without a result.
    private var interruption: any Error { Task.isCancelled ? CancellationError() : WatchError(reason: .stopped) }

    private func answerWhileMember(after previous: Element?) async throws -> Element? {
        // The subscription comes first, so that no removal falls between it and the check.
        let events = node.events.events(limit: 1)
        try checkMembership()
        return try await withThrowingTaskGroup(of: Element.self) { group in
            defer { group.cancelAll() }
            group.addTask { try await answer(after: previous) }
            group.addTask {
                for await _ in events { try checkMembership() }
                throw interruption
            }
            return try await group.next()
        }
    }

    private func checkMembership() throws {
        if node.status.standing == .removed { throw WatchError(reason: .removed) }
    }

    private func answer(after previous: Element?) async throws -> Element {
        if previous == nil { try await catchUp() }
        var index = previous?.index.next ?? .zero
        while let answer = await node.server.answer(query, from: index) {
            guard let previous, (answer.response as? any Equatable)?.equals(previous.response) == true else {
                return answer
            }
            index = answer.index.next
        }
        throw interruption
    }

    /// Waits until the node has applied all acknowledged commands.
    private func catchUp() async throws {
        while !node.status.hasStopped {
            if await node.server.passBarrier() { return }
            try Task.checkCancellation()
            if node.server.disk.space == .none { throw WatchError(reason: .diskFull) }
            do { try await node.timers.sleep(for: .milliseconds(100)) } catch { break }
        }
        throw interruption
    }
}

/// Why a watch has ended. Watch on another node.
///
/// ```swift
/// do {
///     for try await answer in node.watch("ada") { print(answer.response) }
/// } catch let error as WatchError {
///     print("watch on another node: \(error)")
/// }
/// ```
public struct WatchError: Error, Hashable, Sendable, CustomStringConvertible {
    /// What has happened to the node.
    public enum Reason: Hashable, Sendable {
        /// The node has failed or was shut down. ``RaftNode/terminated()`` tells which.
        case stopped
        /// The node was removed from its cluster.
        case removed
        /// The node cannot catch up for the first answer, because its disk is full.
        case diskFull
    }

    /// What has happened to the node.
    public let reason: Reason

    /// A sentence for people to read.
    public var description: String {
        switch reason {
        case .stopped: "the node has stopped. Watch on another node"
        case .removed: "the node was removed from its cluster. Watch on another node"
        case .diskFull: "the node cannot catch up, because its disk is full. Free space, or watch on another node"
        }
    }
}

extension Equatable {
    fileprivate func equals<Other>(_ other: Other) -> Bool { (other as? Self).map { $0 == self } ?? false }
}
