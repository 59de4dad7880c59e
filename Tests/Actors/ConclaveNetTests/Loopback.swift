import ConclaveTestSupport
import Synchronization
import Testing

/// The tests that open sockets run one after the other, because many at once are slower on two processors. Tests that
/// count descriptors or memory run in a process of their own.
@Suite("Loopback", .admitted(.alone), .timeLimit(.minutes(2)))
enum Loopback {}

/// Counts tokens that have not been released yet.
final class AliveCount: Sendable {
    final class Token: Sendable {
        private let owner: AliveCount
        fileprivate init(_ owner: AliveCount) { self.owner = owner }
        deinit { owner.released() }
    }

    private let count = Atomic(0)
    private let ended = Notifications()

    func token() -> Token {
        count.add(1, ordering: .acquiringAndReleasing)
        return Token(self)
    }

    private func released() {
        count.subtract(1, ordering: .acquiringAndReleasing)
        ended.add()
    }

    /// Waits until all tokens are released. Only the suite's time limit ends the wait.
    func waitForNone() async {
        while count.load(ordering: .acquiring) > 0 { await ended.next() }
    }
}
