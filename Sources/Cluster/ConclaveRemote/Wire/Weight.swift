/// A share in keeping the export of a mapped reference, as in weighted reference counting.
///
/// The home server issues weight with each message that holds the reference. A server that passes the reference on
/// splits its weight. A server that drops the reference returns its weight, and the export ends when all has returned.
/// Weight is never copied, so the order in which it returns does not matter. Lost weight only keeps the export.
enum Weight {
    /// What the home server issues with one message.
    static let issued: UInt64 = 1 << 32

    /// The part of `weight` that travels on with one message. Invariant: less than `weight`, unless that is 0.
    static func share(of weight: UInt64) -> UInt64 { weight / 16 }
}
