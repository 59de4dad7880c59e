// Log compaction, and snapshots for followers (Raft §7).

// MARK: - Taking snapshots

extension RaftCore {
    /// `index` must have been in an output's `committed`, and no snapshot may cover it yet.
    package func snapshotMetadata(at index: LogIndex) -> SnapshotMetadata {
        guard index <= handedToApply, let term = log.term(at: index) else {
            preconditionFailure("a snapshot at \(index) of a log from \(log.start) with \(handedToApply) applied")
        }
        return SnapshotMetadata(
            last: LogPosition(index: index, term: term),
            configuration: configurations.configuration(at: index)
        )
    }

    /// Removes the entries that a snapshot covers, except for `tail`. The snapshot must be durable. So must the writes
    /// of all outputs up to the one whose `committed` contained the snapshot's last entry. Returns the last removed
    /// index, up to which the disk may remove entries too.
    @discardableResult
    package mutating func snapshotTaken(_ taken: SnapshotMetadata, keeping tail: LogTail) -> LogIndex {
        guard taken.last.index > snapshot?.last.index ?? .zero else { return log.start.index }
        precondition(
            taken.last.index <= handedToApply && log.contains(taken.last),
            "a snapshot at \(taken.last) is not of this log, \(log.start)...\(log.last)"
        )
        applied(taken.last.index)
        snapshot = taken
        persistedIndex = max(persistedIndex, taken.last.index)
        var end = log.startOfTail(tail, upTo: taken.last.index)
        // A peer that receives a snapshot needs the entries after it, or it would need another snapshot.
        let wanted = peers.filter(isHeard).compactMap(\.keepsLogBehind)
        if !wanted.isEmpty {
            let affordable = log.startOfTail(limits.keptForSnapshots, upTo: log.lastIndex)
            for index in wanted where index >= affordable { end = min(end, index) }
        }
        guard end > log.start.index else { return log.start.index }
        for place in peers.indices {
            if let term = log.term(at: leading.peers[place].acknowledged) {
                leading.peers[place].acknowledgedTerm = term
            }
        }
        log.compact(upTo: end)
        configurations.compact(upTo: end)
        return end
    }

    /// The positions of the snapshots being sent to responsive peers.
    package var snapshotsUnderWay: Set<LogPosition> { Set(peers.filter(isHeard).compactMap(\.transfer?.snapshot.last)) }
}

// MARK: - Leader

extension RaftCore {
    /// Whether the entry before `peer.next` has been compacted and no transfer has started yet (rule P14).
    func needsSnapshot(_ peer: Progress) -> Bool { peer.next - 1 < log.start.index && peer.transfer == nil }

    mutating func beginSnapshot(toPeerAt place: Int) {
        guard let snapshot else { preconditionFailure("\(id) forgot its log up to \(log.start) without a snapshot") }
        leading.peers[place].needsSnapshot(snapshot)
        // Send a heartbeat now, because the first chunk must wait until the caller has read it from disk.
        leading.peers[place].messageDue = true
    }

    mutating func sendDueChunk(toPeerAt place: Int) {
        guard let transfer = leading.peers[place].takeDueChunk(now: now) else { return }
        output.chunksToSend.append(
            SnapshotChunkRequest(
                from: id,
                term: term,
                session: leading.peers[place].session,
                to: leading.peers[place].id,
                snapshot: transfer.snapshot,
                offset: transfer.offset,
                sizeBytes: limits.snapshotChunkBytes
            )
        )
    }

    mutating func chunkAnswered(byPeerAt place: Int, _ last: LogPosition, offset: UInt64, nextOffset: UInt64) {
        if leading.peers[place].chunkAnswered(last, offset: offset, nextOffset: nextOffset, now: now) {
            replicationDue = true
        }
    }

    /// The snapshot of this request cannot be read. The peer is sent a newer one, if there is any. Otherwise the chunk
    /// is requested again later, when the caller may have replaced the snapshot.
    package mutating func snapshotUnreadable(_ request: SnapshotChunkRequest) {
        guard role == .leader, request.term == term, let place = place(of: request.to),
            leading.peers[place].transfer?.snapshot == request.snapshot, snapshot != request.snapshot
        else { return }
        leading.peers[place].snapshotLost()
        replicationDue = true
    }
}

// MARK: - Follower

extension RaftCore {
    mutating func receive(_ chunk: SnapshotChunk, from sender: NodeID) {
        // This server won this term, so a message from another leader is damaged or hostile.
        guard role != .leader else { return }
        noteLeaderContact(sender)
        let last = chunk.snapshot.last
        if last.index <= commitIndex || log.contains(last) {
            // The log already has all the entries that the snapshot covers, and snapshots cover only committed entries.
            commitIndex = max(commitIndex, last.index)
            following.receipt = nil
            return sendAfterPersist(
                .appendAccepted(match: commitIndex, readRound: .zero, session: chunk.session),
                to: sender
            )
        }
        var receipt = SnapshotReceipt(leader: sender, term: term, snapshot: chunk.snapshot)
        if let present = following.receipt, present.isSameTransfer(as: receipt) { receipt = present }
        defer { following.receipt = receipt }
        guard !receipt.isStoring else { return }
        guard chunk.offset == receipt.stored else { return answer(chunk, nextOffset: receipt.stored, to: sender) }
        receipt.isStoring = true
        output.chunksToStore.append(ReceivedChunk(from: sender, term: term, chunk: chunk))
    }

    private mutating func answer(_ chunk: SnapshotChunk, nextOffset: UInt64, to leader: NodeID) {
        send(
            .snapshotStored(
                last: chunk.snapshot.last,
                offset: chunk.offset,
                nextOffset: nextOffset,
                session: chunk.session
            ),
            to: leader
        )
    }

    /// A chunk is stored. For a complete but damaged snapshot, call `chunkRefused(_:)` instead.
    package mutating func chunkStored(_ received: ReceivedChunk) {
        guard isCurrent(received) else { return }
        if received.chunk.isLast {
            following.receipt = nil
            install(received.chunk, from: received.from)
        } else {
            let stored = received.chunk.offset + UInt64(received.chunk.bytes.count)
            following.receipt?.isStoring = false
            following.receipt?.stored = stored
            answer(received.chunk, nextOffset: stored, to: received.from)
        }
    }

    /// A chunk cannot be stored, or the whole snapshot is damaged. The leader then restarts the transfer.
    package mutating func chunkRefused(_ received: ReceivedChunk) {
        guard isCurrent(received) else { return }
        following.receipt?.isStoring = false
        following.receipt?.stored = 0
        answer(received.chunk, nextOffset: 0, to: received.from)
    }

    private func isCurrent(_ received: ReceivedChunk) -> Bool {
        guard let receipt = state.follower?.receipt else { return false }
        return receipt.leader == received.from && receipt.term == received.term && term == received.term
            && receipt.snapshot == received.chunk.snapshot && receipt.stored == received.chunk.offset
    }

    /// Replaces the configuration (rule P4) and the whole log, whose later entries conflict (rule P29).
    private mutating func install(_ chunk: SnapshotChunk, from sender: NodeID) {
        let installed = chunk.snapshot
        // The log may have received these entries meanwhile.
        if installed.last.index > commitIndex && !log.contains(installed.last) {
            log = EntryLog([], behind: installed.last)
            configurations = ConfigurationHistory(installed.configuration, at: installed.last.index)
            snapshot = installed
            // The snapshot is not durable yet, and entries on disk after the old commit index may conflict with it.
            persistedIndex = min(persistedIndex, commitIndex)
            commitIndex = installed.last.index
            handedToDisk = installed.last.index
            beginApplying(behind: installed.last.index)
            output.snapshotToInstall = installed
            configurationChanged()
        }
        let match = installed.last.index
        sendAfterPersist(.appendAccepted(match: match, readRound: .zero, session: chunk.session), to: sender)
    }

}
