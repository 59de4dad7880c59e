package import RaftCore

/// Why a command was not admitted: a member cannot apply it, or is not known to.
package struct VersionGap: Hashable, Sendable, CustomStringConvertible {
    package var member: NodeID
    /// The version of the state machine that the command needs.
    package var needed: UInt32
    /// The member's version. Nil if the member has not reported it, so that a later attempt may succeed.
    package var found: UInt32?

    package var description: String {
        let need = "the command needs version \(needed) of the state machine"
        guard let found else {
            return "\(need), and \(member) has not reported its version. Start or upgrade that member, or remove it"
        }
        return found < needed
            ? "\(need), and \(member) runs version \(found). Upgrade all members first"
            : "the state machine of \(member) cannot read the command. Upgrade all members first"
    }
}

/// A server's own log or snapshot needs a later version of the state machine.
struct NewerData: Error, Hashable, CustomStringConvertible {
    let needed: UInt32
    let own: UInt32

    var description: String {
        "the data needs version \(needed) of the state machine, and this build has version \(own). Run the newer build"
    }
}

extension StateMachine {
    /// `machineVersion`, as the formats store it.
    static var storedVersion: UInt32 { stored(machineVersion) }

    /// `baselineVersion`, as the formats store it. 0 for a user's machine.
    static var storedBaselineVersion: UInt32 { stored((self as? any BaselineVersioned.Type)?.baselineVersion ?? 0) }

    /// `requiredVersion`, as the formats store it.
    static func storedVersion(of command: [UInt8]) -> UInt32 {
        machineVersion == 0 ? 0 : stored(requiredVersion(of: command[...]))
    }

    static func require(version needed: UInt32) throws(NewerData) {
        if needed > storedVersion { throw NewerData(needed: needed, own: storedVersion) }
    }

    private static func stored(_ version: Int) -> UInt32 {
        guard let stored = UInt32(exactly: version) else {
            preconditionFailure("a version of \(Self.self) is 0 to \(UInt32.max), not \(version)")
        }
        return stored
    }
}
