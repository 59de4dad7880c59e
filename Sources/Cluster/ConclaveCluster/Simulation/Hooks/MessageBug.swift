import ConclaveFaultSites

/// Plants a bug in a server's actors from outside, by changing or adding messages. Only simulations run this code.
package struct MessageBug: Sendable {
    let bug: PlantedBug

    /// Nil unless such a bug is planted on the calling thread.
    package static var planted: MessageBug? {
        let bugs: [PlantedBug] = [
            .earlyReply, .uncheckedRead, .sendOutsideCommit, .lateCall, .askFirst, .earlyJob, .earlyEviction,
        ]
        return bugs.first(where: \.fires).map { MessageBug(bug: $0) }
    }
}
