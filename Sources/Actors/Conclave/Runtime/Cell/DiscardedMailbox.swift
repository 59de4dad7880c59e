// `OnRestart.discardMailbox`. Signals stay: each checks whether it is still expected.

internal import Synchronization

extension ActorCell {
    /// Discards all messages right before a restart.
    func discardMessages() {
        endDiscarding()
        discardAndFree(lane?.takeMessages(of: self) ?? [])
        for node in header.pointee.nodes where isMessage(node) { discardForRestart(node) }
    }

    /// The parent has decided on a restart, which waits for a backoff.
    func beginDiscarding() {
        if onRestart == .discardMailbox, life.phase == .suspended { ensureSideTable().starts.isDiscarding = true }
    }

    func endDiscarding() {
        guard let sideTable, exchange(&sideTable.starts.isDiscarding, with: false) else { return }
        restoreSentAhead()
    }

    /// Empties the mailbox during a backoff, and becomes idle, so that the next message is discarded at once too.
    ///
    /// - Returns: false if the caller keeps the scheduling right, and must schedule the actor again.
    func discardDuringBackoff() -> Bool {
        let thread = ThreadState.current
        for _ in 0..<BatchLimit.untimedMessages {
            let node = header.pointee.head.unsafelyUnwrapped
            if isMessage(node) {
                discardForRestart(node)
            } else if node.pointee.kind == .signal {
                ensureSideTable().sentAhead.append(node.takeSignal().makeNode(thread))
            } else if node.pointee.kind == .doorbell {
                node.pointee.kind = .stub
                discardAndFree(bounded.takeMessagesDuringBackoff())
            }
            // Acquiring: a node was written before it was linked.
            let next = node.pointee.next.load(ordering: .acquiring)
            if next == 0 { return header.becomeIdleIfEmpty(thread) }
            header.pointee.head = .at(next)
            NodePool.free(node, thread)
        }
        return false
    }

    private func discardAndFree(_ nodes: [NodePointer]) {
        for node in nodes {
            discardForRestart(node)
            NodePool.free(node, ThreadState.current)
        }
    }

    private func discardForRestart(_ node: NodePointer) {
        ThreadState.current.withAskFailure(.restarted(by: life.endReason ?? .shutdown)) {
            discard(node, nil, .recipientRestarted)
        }
    }

    private func isMessage(_ node: NodePointer) -> Bool {
        switch node.pointee.kind {
        case .message: true
        case .stub, .doorbell: false
        case .signal: node.payload.assumingMemoryBound(to: Unmanaged<Signal>.self).pointee.takeUnretainedValue().isCode
        }
    }
}
