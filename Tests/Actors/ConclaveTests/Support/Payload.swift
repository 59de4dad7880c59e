/// Counts itself until it is released. A lost message would keep it alive.
final class Payload: Sendable {
    private let live: Counter
    init(_ live: Counter) {
        self.live = live
        live.up()
    }
    deinit { live.up(by: -1) }
}
