#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// The state of a server's process, as its launcher knows it.
package enum ProcessState: String, Encodable, Sendable { case starting, running, paused, down }

/// One message of the event stream. `model.js` reads it.
package struct PageFrame: Encodable, Sendable {
    package enum Change: Sendable {
        case processes([Int: ProcessState])
        case link(PageFault.Link, UInt64, UInt64)
        case steadyWrites(Bool)
        case wrote(through: UInt64, WriteOutcome)
        /// A sentence for the ticker.
        case note(String, isFault: Bool)
    }

    package enum WriteOutcome: String, Sendable { case acknowledged, refused, unknown }

    struct Note: Encodable {
        var time: Double
        var text: String
        var isFault: Bool
    }

    /// The maximum number of notes, and of reports, per frame. The excess is discarded.
    static let bound = 64

    /// In milliseconds since 1970.
    var time = 0.0
    private(set) var processes: [Int: ProcessState] = [:]
    /// The links with a fault, by a name such as `1-3`.
    private(set) var links: [String: PageFault.Link] = [:]
    private(set) var isWriting = false
    /// Counts the page's own writes by server and outcome.
    private(set) var writes: [Int: [String: Int]] = [:]
    /// The notes since the previous frame.
    private(set) var notes: [Note] = []
    private(set) var reports: [ServerReport] = []

    mutating func apply(_ change: Change, at time: Double) {
        switch change {
        case .processes(let states): processes = states
        case .link(let state, let a, let b): links["\(min(a, b))-\(max(a, b))"] = state == .heal ? nil : state
        case .steadyWrites(let isOn): isWriting = isOn
        case .wrote(let id, let outcome): writes[Int(id), default: [:]][outcome.rawValue, default: 0] += 1
        case .note(let text, let isFault):
            if notes.count < Self.bound { notes.append(Note(time: time, text: text, isFault: isFault)) }
        }
    }

    mutating func add(_ report: ServerReport) {
        if reports.count < Self.bound { reports.append(report) }
    }

    mutating func removeEvents() {
        notes = []
        reports = []
    }
}

/// Milliseconds since 1970. It only orders the events of processes on one machine for display.
var wallTime: Double { Date.now.timeIntervalSince1970 * 1000 }

/// One line of JSON.
func json(_ value: some Encodable) -> String {
    guard let data = try? JSONEncoder().encode(value) else { preconditionFailure("\(value) has an infinite number") }
    return String(decoding: data, as: UTF8.self)
}
