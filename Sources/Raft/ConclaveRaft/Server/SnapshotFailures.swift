import Conclave
import ConclaveRaftLog

/// Why a server's own snapshot was not written.
struct SnapshotFailure: Hashable, Sendable {
    let cause: String
    /// The server's handling of a full disk reports such a failure in its health, and paces the attempts.
    var lacksSpace = false
}

extension SnapshotFailure {
    init(_ error: any Error) { self.init(cause: "\(error)", lacksSpace: error.isFullDisk) }

    var warning: String {
        "a snapshot has failed, so the log is kept and grows until one succeeds: \(cause)"
    }
}

extension Error {
    var isFullDisk: Bool { if case .diskFull? = self as? LogError { true } else { false } }
}

/// The failures since a server's last snapshot, and the pauses between its attempts. A pure value.
///
/// After the second failure in a row, the server pauses for 1 s, and twice as long each time, up to 60 s.
struct SnapshotFailures {
    private(set) var last: SnapshotFailure?
    private var backoff = Backoff(minimum: .seconds(1), maximum: .seconds(60))
    private var isTimerSet = false

    /// Whether the snapshots fail for another reason than a full disk.
    var needsRetry: Bool { last?.lacksSpace == false }

    /// Whether the server starts no snapshot by itself now.
    var isPausing: Bool { isTimerSet && needsRetry }

    /// Returns whether to log the failure. A disk that stays full is logged once.
    mutating func add(_ failure: SnapshotFailure) -> Bool {
        defer { last = failure }
        return !(failure.lacksSpace && last?.lacksSpace == true)
    }

    /// Returns when to call `pauseEnded`. Nil if a pause is in progress.
    mutating func beginPause() -> Duration? { exchange(&isTimerSet, with: true) ? nil : backoff.next() }

    mutating func pauseEnded() { isTimerSet = false }

    mutating func succeeded() {
        last = nil
        backoff.reset()
    }
}
