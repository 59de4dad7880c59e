/// What `ActorSystem.run` throws if the shutdown has lost accepted messages or `stopping` hooks.
///
/// What the program has chosen to lose, with `OnStop.cancelHandler` or a kill, does not count.
public struct IncompleteShutdown: Error, Hashable, CustomStringConvertible {
    /// How many messages were dropped that had arrived before their actor was told to stop.
    public private(set) var droppedMessages = 0
    /// How many actors have ended without finishing `stopping`.
    public private(set) var unfinishedHooks = 0
    private var firstRecipient = ""
    private var firstUnfinished = ""

    /// A human-readable description.
    public var description: String {
        let count = droppedMessages == 1 ? "a message" : "\(droppedMessages) messages"
        let mail = droppedMessages == 0 ? nil : "it dropped \(count), the first for \(firstRecipient)"
        return "the shutdown is incomplete: " + [mail, textAboutHooks].compactMap(\.self).joined(separator: "; ")
    }

    private var textAboutHooks: String? {
        guard unfinishedHooks > 0 else { return nil }
        let actors = unfinishedHooks == 1 ? firstUnfinished : "\(unfinishedHooks) actors, first \(firstUnfinished),"
        return "\(actors) ended without finishing `stopping`"
    }

    var lineAboutHooks: LogLine? {
        let fields = ["actor": firstUnfinished, "count": "\(unfinishedHooks)"]
        return textAboutHooks.map { LogLine(.warning, "in the shutdown, \($0)", event: "hooksUnfinished", fields) }
    }

    mutating func add(messages: Int, hooks: Int, of actor: () -> String) {
        if messages > 0, droppedMessages == 0 { firstRecipient = actor() }
        if hooks > 0, unfinishedHooks == 0 { firstUnfinished = actor() }
        droppedMessages += messages
        unfinishedHooks += hooks
    }
}
