package import RaftCore

/// One start of one server.
package struct ServerProcess: Hashable, Sendable {
    package let server: NodeID
    package let process: UInt64

    package init(server: NodeID, process: UInt64) {
        self.server = server
        self.process = process
    }
}

extension ServerProcess: Comparable {
    package static func < (a: Self, b: Self) -> Bool { (a.server, a.process) < (b.server, b.process) }
}

extension MembershipEntry {
    package var holder: ServerProcess { ServerProcess(server: server, process: process) }
}

extension Ownership {
    package func membership(of process: ServerProcess) -> MembershipEntry? {
        memberships.first { $0.holder == process }
    }
}
