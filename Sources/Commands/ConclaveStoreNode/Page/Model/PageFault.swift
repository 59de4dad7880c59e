package import ConclaveFaultLanguage
import ConclaveHTTP
import RaftCore

/// What a button on the page asks for: one line in the body of `POST /faults`.
package enum PageFault: Equatable, Sendable {
    /// What the page shows on the line between two servers.
    package enum Link: String, Encodable, Sendable {
        case cut, slow, thin, heal
        case oneWay = "one-way"
    }

    /// A fault that real processes have, or `replace`.
    case fault(Fault)
    case write(through: UInt64, clients: Int, each: Int)
    case steadyWrites(Bool)

    /// - Parameter count: the servers are 1 to this number.
    init(_ words: [String], servers count: Int) throws(HTTPRefusal) {
        let server = words.count == 2 ? UInt64(words[1]).flatMap { (1...UInt64(count)).contains($0) ? $0 : nil } : nil
        switch (words.first, words.count, server) {
        case ("start-writes", 1, _): self = .steadyWrites(true)
        case ("stop-writes", 1, _): self = .steadyWrites(false)
        case ("write", _, let server?): self = .write(through: server, clients: 4, each: 1)
        case ("burst", _, let server?): self = .write(through: server, clients: 8, each: 250)
        default:
            guard let fault = Fault(words) else { throw .invalidFault(Fault.refusal(of: words)) }
            var mistake = fault.mistake(amongProcesses: count)
            if case .replace(let place) = fault, place != .holder { mistake = fault.mistake(amongPlaces: count) }
            if let mistake { throw .invalidFault(mistake) }
            self = .fault(fault)
        }
    }
}

/// The faults of one `POST /faults`.
package struct FaultRequest: Equatable, Sendable {
    /// In the order in which to inject them.
    package var faults: [PageFault]
    /// Whether the answer also waits for servers to start, to stop gracefully and to be replaced.
    package var waits = false

    package init(faults: [PageFault], waits: Bool = false) {
        self.faults = faults
        self.waits = waits
    }
}
