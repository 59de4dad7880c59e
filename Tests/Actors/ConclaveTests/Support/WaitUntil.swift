import Conclave

/// Polls until `condition` holds, where there is no event to wait for. Fails after 45 seconds.
func waitUntil(_ condition: () async throws -> Bool) async throws {
    struct TooLong: Error {}
    let end = ContinuousClock.now + .seconds(45)
    while try await !condition() {
        if ContinuousClock.now > end { throw TooLong() }
        await Task.yield()
    }
}
