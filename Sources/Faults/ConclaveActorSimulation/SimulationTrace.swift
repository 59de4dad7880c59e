import ConclaveBytes

/// The last events of a run, in order.
///
/// The columns are: step, virtual time in milliseconds since the start, machine, event, and actor or detail. `run`
/// means that an actor received messages, `run+` that more wait in its mailbox. `job` is a part of a task, `timer` an
/// alarm, `note` a line from `Simulation.note`, `fault` a fault of a cluster or its repair. The other events concern a
/// machine.
package struct SimulationTrace: Sendable, CustomStringConvertible {
    struct Event: Sendable {
        var step: Int
        var nanoseconds: UInt64
        var machine: String
        var kind: Kind
        var detail: String
    }

    enum Kind: String, Sendable {
        case run, runAndYield = "run+", job, timer, boot, crash, pause, resume, clock, disk, note, fault
    }

    /// Maximum events to keep. Also limits older notes.
    let capacity: Int
    private var events: [Event] = []
    private var olderNotes: [Event] = []
    private var oldest = 0
    private var hash = FNV1a()

    var signature: UInt64 { hash.value }

    init(capacity: Int) { self.capacity = capacity }

    mutating func sign(_ number: UInt64) {
        hash.add(word: number)
        hash.value ^= hash.value >> 29
    }

    mutating func sign(_ text: String) { for byte in text.utf8 { sign(UInt64(byte)) } }

    mutating func add(_ event: @autoclosure () -> Event) {
        guard capacity > 0 else { return }
        if events.count < capacity { return events.append(event()) }
        if events[oldest].kind == .note || events[oldest].kind == .fault {
            if olderNotes.count == capacity { olderNotes.removeFirst() }
            olderNotes.append(events[oldest])
        }
        events[oldest] = event()
        oldest = (oldest + 1) % capacity
    }

    private static let legend = "    step          ms  machine   event   actor or detail\n"

    /// The kept events as a table.
    package var description: String { Self.legend + lines(events[oldest...] + events[..<oldest]) }

    package var withOlderNotes: String {
        guard !olderNotes.isEmpty else { return description }
        return "Earlier notes:\n" + Self.legend + lines(olderNotes[...])
            + "\nLast events:\n" + description
    }

    private func lines(_ events: ArraySlice<Event>) -> String {
        var text = ""
        for event in events {
            let milliseconds = event.nanoseconds / 1_000_000
            let fraction = "\(event.nanoseconds / 1_000 % 1_000)"
            let time = "\(milliseconds)." + String(repeating: "0", count: 3 - fraction.count) + fraction
            text += Self.right("\(event.step)", 8) + Self.right(time, 12) + "  " + Self.left(event.machine, 8) + "  "
            text += Self.left(event.kind.rawValue, 6) + "  " + event.detail + "\n"
        }
        return text
    }

    private static func right(_ text: String, _ width: Int) -> String {
        String(repeating: " ", count: max(0, width - text.count)) + text
    }

    private static func left(_ text: String, _ width: Int) -> String {
        text + String(repeating: " ", count: max(0, width - text.count))
    }
}
