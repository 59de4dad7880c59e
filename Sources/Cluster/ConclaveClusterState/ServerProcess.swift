public import RaftCore

/// One start of one server.
@usableFromInline
package struct ServerProcess: Hashable, Sendable {
    @usableFromInline package let server: NodeID
    @usableFromInline package let process: UInt64

    @inlinable
    package init(server: NodeID, process: UInt64) {
        self.server = server
        self.process = process
    }
}

extension ServerProcess: Comparable {
    @usableFromInline package static func < (a: Self, b: Self) -> Bool { (a.server, a.process) < (b.server, b.process) }
}

extension MembershipEntry {
    @inlinable package var holder: ServerProcess { ServerProcess(server: server, process: process) }
}

extension Ownership {
    package func membership(of process: ServerProcess) -> MembershipEntry? {
        memberships.first { $0.holder == process }
    }
}
