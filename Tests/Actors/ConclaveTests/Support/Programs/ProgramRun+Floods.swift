@testable import Conclave

extension ProgramRun {
    /// Floods a member with system mail for some turns, and checks that it still takes its other mail.
    func flood(_ member: Int, _ target: any ProgramTarget) {
        guard let cell = target.cell else { return }
        let places = Guarded<[MailPlace?]>([])
        cell.floodWithSystemMail { [record] in
            guard cell.stateFromInside != nil else { return false }
            let place = MailPlace(cell, received: record[member].received.count)
            return places.withLock { places in
                places.append(place)
                // A turn may read system mail several times, and a later signal may have the same address.
                let starves = place != nil && places.count { $0 == place } > 16
                record.check(!starves, "progress: system mail keeps m\(member) from its mailbox")
                return places.count < 32
            }
        }
    }
}

/// The mail that an actor takes next.
private struct MailPlace: Equatable {
    let address: UInt
    let received: Int
    let messageCount: Int

    /// Nil if the actor has no mail, or cannot take it. The caller has the scheduling right.
    init?(_ cell: ActorCell, received: Int) {
        guard cell.stateFromInside == .receiving,
            let first = cell.header.pointee.nodes.first(where: { $0.pointee.kind != .stub }),
            let node = first.pointee.kind == .doorbell ? cell.lane?.oldest : first
        else { return nil }
        address = node.address
        self.received = received
        messageCount = cell.incarnation.pointee.messageCount
    }
}
