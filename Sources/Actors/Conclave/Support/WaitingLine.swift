internal import ConclaveCollections

/// A first-in, first-out queue of waiters. A waiter that gives up is removed by its ticket.
@usableFromInline
struct WaitingLine<Waiter> {
    /// The line is sorted by its tickets, which increase.
    @usableFromInline typealias Ticket = UInt64

    /// Invariant: the first place is occupied. Empty places are limited to half of all places or `emptyPlacesKept`,
    /// whichever is more.
    @usableFromInline var places: Ring<(ticket: Ticket, waiter: Waiter?)> = Ring()
    @usableFromInline var emptyPlaces = 0
    @usableFromInline var nextTicket: Ticket = 1
    private static var emptyPlacesKept: Int { 16 }

    @inlinable var count: Int { places.count - emptyPlaces }
    @inlinable var isEmpty: Bool { count == 0 }

    @inlinable
    mutating func join(_ waiter: Waiter) -> Ticket {
        defer { nextTicket += 1 }
        places.append((nextTicket, waiter))
        return nextTicket
    }

    @inlinable
    mutating func popFirst() -> Waiter? {
        guard let waiter = places.popFirst()?.waiter else { return nil }
        trim()
        return waiter
    }

    var all: [Waiter] { (0..<places.count).compactMap { places[$0].waiter } }

    /// Nil if the waiter is not queued.
    subscript(ticket: Ticket) -> Waiter? { offset(of: ticket).flatMap { places[$0].waiter } }

    /// Returns nil if the waiter is not queued.
    mutating func leave(_ ticket: Ticket) -> Waiter? {
        guard let offset = offset(of: ticket), let waiter = places[offset].waiter else { return nil }
        places[offset].waiter = nil
        emptyPlaces += 1
        trim()
        while !places.isEmpty, places[places.count - 1].waiter == nil {
            places.removeLast()
            emptyPlaces -= 1
        }
        if emptyPlaces > Self.emptyPlacesKept, emptyPlaces > places.count / 2 { removeEmptyPlaces() }
        return waiter
    }

    @inlinable
    mutating func trim() {
        while let first = places.first, first.waiter == nil {
            _ = places.popFirst()
            emptyPlaces -= 1
        }
    }

    private func offset(of ticket: Ticket) -> Int? {
        guard places.count > 0, places[0].ticket <= ticket else { return nil }
        // Usually the tickets have no gaps.
        var offset = Int(min(ticket - places[0].ticket, UInt64(places.count - 1)))
        if places[offset].ticket > ticket { offset = (0..<offset).partitioningIndex { places[$0].ticket >= ticket } }
        return places[offset].ticket == ticket ? offset : nil
    }

    private mutating func removeEmptyPlaces() {
        var closed: Ring<(ticket: Ticket, waiter: Waiter?)> = Ring()
        while let place = places.popFirst() {
            if place.waiter != nil { closed.append(place) }
        }
        places = closed
        emptyPlaces = 0
    }
}

extension WaitingLine: Sendable where Waiter: Sendable {}
