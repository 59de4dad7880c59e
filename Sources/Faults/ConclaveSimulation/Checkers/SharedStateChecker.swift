internal import ConclaveRaft

/// Finds a machine whose prepared snapshot follows later commands, by the bytes of `writeSnapshot`. For one server, and
/// a machine whose states cannot be compared.
///
/// Equal states may give different bytes, because of an order or a time. So bytes that have changed since
/// `prepareSnapshot` count only if they repeat, and are those of the live state. One real copy ends the check.
struct SharedStateChecker {
    private static let confirmations = 32
    private static let snapshotsNeeded = 3

    private var prepared: [UInt8]?
    /// The server's machine, if it has applied entries since `prepared`.
    private var live: (any StateMachine)?
    private var suspects = 0
    private var makesCopies = false

    mutating func restarted() {
        prepared = nil
        live = nil
    }

    /// Returns whether the machine shares its state with its snapshots.
    mutating func look(at machine: any StateMachine, _ occasion: StateOccasion) -> Bool {
        guard !makesCopies else { return false }
        switch occasion {
        case .applied: if prepared != nil { live = machine }
        case .prepared: prepared = Self.bytes(of: machine)
        case .writing: compare(machine)
        }
        return suspects >= Self.snapshotsNeeded
    }

    private mutating func compare(_ machine: any StateMachine) {
        let before = prepared.take()
        guard let live = live.take(), let before, let now = Self.bytes(of: machine),
            let copy = try? live.snapshotCopy(), let latest = Self.bytes(of: copy)
        else { return }
        makesCopies = now != latest
        guard !makesCopies, now != before else { return }
        if (0..<Self.confirmations).allSatisfy({ _ in Self.bytes(of: machine) == now }) { suspects += 1 }
    }

    /// Nil if the machine fails. The server reports that when it writes the snapshot.
    private static func bytes(of machine: any StateMachine) -> [UInt8]? {
        var bytes: [UInt8] = []
        do { try machine.writeSnapshot { bytes += $0 } } catch { return nil }
        return bytes
    }
}
