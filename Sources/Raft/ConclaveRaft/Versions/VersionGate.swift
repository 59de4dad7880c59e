import RaftCore

/// A state machine of this package, which runs only beside this release and the last one.
package protocol BaselineVersioned {
    /// The last release's `machineVersion`. Commands up to it need no reports.
    static var baselineVersion: Int { get }
}

/// Decides whether all members can apply a command. A pure value.
///
/// The first command of a version needs a report from every member. A report ends with its link, because the member may
/// restart with an older build. Later commands of that version need none: a member that cannot apply them cannot apply
/// the first one either. So a member that is down blocks only the first use of a version.
struct VersionGate {
    let id: NodeID
    let own: UInt32
    /// A member that has not reported counts as having this version. See `BaselineVersioned`.
    private let baseline: UInt32
    private var reported: [NodeID: UInt32] = [:]

    init(id: NodeID, version: UInt32, baseline: UInt32) {
        self.id = id
        own = version
        self.baseline = baseline
    }

    mutating func report(_ version: UInt32?, of member: NodeID) { reported[member] = version }

    /// Nil if the command is admitted. Names a member that is known to be older before one that has not reported.
    /// - Parameter inUse: the highest version that an applied command has needed.
    func gap(needed: UInt32, inUse: UInt32, members: @autoclosure () -> [NodeID]) -> VersionGap? {
        guard needed <= own else { return VersionGap(member: id, needed: needed, found: own) }
        guard needed > inUse else { return nil }
        let gaps = members().filter { $0 != id && reported[$0] ?? baseline < needed }
            .map { VersionGap(member: $0, needed: needed, found: reported[$0]) }
        return gaps.first { $0.found != nil } ?? gaps.first
    }
}
