// What a step of the time of day does: timers with a date move, and all other times stay.
extension DurableTable {
    /// A command visits further shards only until it has seen this many inboxes, so that it does not hold up the log.
    private static let inboxesPerCommand = 10_000

    /// Records a step, if there was one, and moves the timers of the next shards.
    mutating func follow(timeOfDay: Microseconds, _ output: inout Output) {
        if let step = time.follow(timeOfDay: timeOfDay) {
            steppedShards = shards.compactMap { $0.value.inboxes.isEmpty ? nil : $0.key }.sorted(by: >)
            expiries.skippedAt = step >= settings.requests.keptFor.signed ? time.now : 0
        }
        let time = time
        var count = 0
        while count < Self.inboxesPerCommand, let shard = steppedShards.popLast() {
            count += shards[shard]?.inboxes.count ?? 0
            let keys = shards[shard]?.inboxes.compactMap { key, inbox in
                inbox.timers.contains { time.date(of: $0) != nil } ? key : nil
            }
            for key in keys?.sorted() ?? [] {
                let actor = ActorKey(key, in: shard)
                changeInbox(of: actor) { $0.followDates(time) }
                wake(actor, &output)
            }
        }
    }
}
