/// What a button on the page asks for: one line in the body of `POST /faults`.
package enum PageFault: Equatable, Sendable {
    package enum Process: String, CaseIterable, Sendable {
        /// The server stays down until `resume` or `restart`.
        case kill
        case pause
        case resume
        case restart
    }

    package enum Link: String, Encodable, Sendable { case cut, slow, heal }

    case process(Process, UInt64)
    /// Removes the server from the cluster, and adds an empty one with the same id.
    case replace(UInt64)
    /// Affects both directions.
    case link(Link, UInt64, UInt64)
    /// Cuts the links between these servers and all others.
    case split(Set<UInt64>)
    /// Heals all links, and resumes or restarts all servers that are not running.
    case repair
    case write(through: UInt64, clients: Int, each: Int)
    case steadyWrites(Bool)

    /// Nil if the line is malformed, or names a server twice or one that is not in `servers`.
    init?(_ line: Substring, servers: Set<UInt64>) {
        let words = line.split(separator: " ").map(String.init)
        let ids: [UInt64] = words.dropFirst().compactMap { UInt64($0) }
        guard let verb = words.first, servers.intersection(ids).count == words.count - 1 else { return nil }
        switch (verb, ids.count) {
        case ("repair", 0): self = .repair
        case ("start-writes", 0): self = .steadyWrites(true)
        case ("stop-writes", 0): self = .steadyWrites(false)
        case ("replace", 1): self = .replace(ids[0])
        case ("write", 1): self = .write(through: ids[0], clients: 4, each: 1)
        case ("burst", 1): self = .write(through: ids[0], clients: 8, each: 250)
        case ("split", 1...) where ids.count < servers.count: self = .split(Set(ids))
        case (_, 1):
            guard let fault = Process(rawValue: verb) else { return nil }
            self = .process(fault, ids[0])
        case (_, 2):
            guard let fault = Link(rawValue: verb) else { return nil }
            self = .link(fault, ids[0], ids[1])
        default: return nil
        }
    }
}
