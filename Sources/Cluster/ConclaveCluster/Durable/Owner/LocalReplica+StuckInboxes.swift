import ConclaveClusterState

// Keeps the stuck inboxes within their share of the memory.
//
// The owner decides from its own replica, and the log does not check. So turns in flight may exceed the share.
extension LocalReplica {
    /// The receiver for which a turn with these steps must not commit, if there is one.
    ///
    /// - Parameter item: the stored message that the turn handles.
    func overfullReceiver(among steps: [CommitStep], of sender: ActorKey, item: UInt64?) -> ActorKey? {
        guard case let bytes = view.sizes.stuckBytes, bytes > 0, let limit = stuckLimitBytes, bytes >= limit - limit / 8
        else { return nil }
        let content = view.content
        let isStuck = content.stuck.inbox(of: sender) != nil
        return steps.lazy.compactMap(\.receiver).first { receiver in
            guard content.shards[receiver.shard].owner != 0 else { return true }
            guard let (oldest, inboxBytes) = content.stuck.inbox(of: receiver) else { return false }
            // The last eighth is for small inboxes, so that a key with a passing failure stops none of its senders.
            guard bytes >= limit || inboxBytes >= 64 << 10 else { return false }
            // Stuck keys that send to each other would wait forever. So the one with the older message continues.
            guard let item, isStuck else { return true }
            return receiver != sender && item > oldest
        }
    }
}

extension ClusterError {
    static func overfull(_ receiver: ActorKey) -> ClusterError {
        ClusterError(
            .limit,
            "the turn sends to \(receiver), whose inbox is stuck, and stuck inboxes have used up their memory. "
                + "Nothing has changed. The warning in the log names the largest inbox, and the remedy"
        )
    }
}
