/// Capped exponential backoff. Jitter cuts each delay by up to half, so that processes do not retry in lockstep.
package struct Backoff: Sendable {
    /// The backoff for connecting to a peer. It is short, so that a restarted server is found before clients time out.
    package static let links = Backoff(minimum: .milliseconds(20), maximum: .milliseconds(250))

    /// The first pause, before jitter.
    package let minimum: Duration
    package let maximum: Duration
    /// Attempts that have failed in a row.
    package private(set) var attempt = 0

    package init(minimum: Duration = .milliseconds(50), maximum: Duration = .seconds(2)) {
        precondition(minimum > .zero && minimum <= maximum, "a backoff needs 0 < minimum <= maximum")
        self.minimum = minimum
        self.maximum = maximum
    }

    /// The next pause: `min(maximum, minimum * 2^attempt)`, less jitter.
    package mutating func next(using generator: inout some RandomNumberGenerator) -> Duration {
        var wait = minimum
        var doublings = 0
        while doublings < attempt, wait < maximum {
            wait = wait * 2
            doublings += 1
        }
        wait = min(wait, maximum)
        attempt += 1
        let thousandths = Int.random(in: 500...1000, using: &generator)
        return wait * thousandths / 1000
    }

    package mutating func reset() { attempt = 0 }
}
