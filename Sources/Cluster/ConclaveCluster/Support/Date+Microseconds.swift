import ConclaveClusterState

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

extension Date {
    /// The origin of `Date`. Counting from there avoids a second rounding.
    private static let referenceMicroseconds: Int64 = 978_307_200_000_000

    /// - Parameter microseconds: at most `DurableLimit.time`.
    init(microseconds: Microseconds) {
        self.init(timeIntervalSinceReferenceDate: Double(microseconds.signed - Self.referenceMicroseconds) / 1e6)
    }

    /// Rounded up, so that `init(microseconds:)` gives no earlier date. 0 before 1970, and nil beyond the limit.
    var microseconds: Microseconds? {
        guard self <= Date(microseconds: DurableLimit.time), !timeIntervalSinceReferenceDate.isNaN else { return nil }
        guard self > Date(microseconds: 0) else { return 0 }
        var time = Microseconds(clamping: Int64(timeIntervalSinceReferenceDate * 1e6) + Self.referenceMicroseconds)
        // Ends within the rounding error, which is below 1,000 even at the limit.
        while Date(microseconds: time) < self { time += 1 }
        return min(time, DurableLimit.time)
    }
}
