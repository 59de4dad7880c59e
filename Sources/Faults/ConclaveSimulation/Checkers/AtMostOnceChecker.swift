/// A command takes effect at most once, however often it is sent (dissertation §6.3). Commands must be unique.
package struct AtMostOnceChecker: Sendable {
    private var places: [[UInt8]: Int] = [:]

    package init() {}

    /// `place` is the command's zero-based position among the commands that took effect.
    package mutating func applied(_ command: ArraySlice<UInt8>, at place: Int) -> String? {
        let first = places.updateValue(place, forKey: Array(command))
        guard let first, first != place else { return nil }
        return
            "exactly once: command '\(String(decoding: command, as: UTF8.self))' took effect at places \(first) and \(place)"
    }
}
