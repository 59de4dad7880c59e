package import RaftCore

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// What a server has last said about its role.
package struct RoleReport: Equatable, Sendable {
    package let leads: Bool
    package let term: Term

    package init(leads: Bool, term: Term) {
        self.leads = leads
        self.term = term
    }

    /// The server that says that it leads, and has a majority in its term to which its links are not cut.
    ///
    /// A leader that is cut off does not count, although it has not noticed that yet.
    ///
    /// - Parameters:
    ///   - reports: of the leaders and followers that run and are not paused.
    ///   - count: the number of members, including those that are down.
    package static func leader(among reports: [NodeID: RoleReport], of count: Int, isCut: (Link) -> Bool) -> NodeID? {
        let claims = reports.filter(\.value.leads).sorted { $0.value.term > $1.value.term }
        return claims.first { leader, claim in
            let supporters = reports.count { server, report in
                report.term == claim.term && !Link.between([leader], and: [server]).contains(where: isCut)
            }
            return supporters > count / 2
        }?.key
    }
}

/// What a server's process has reported, in the format of `conclave node --json`.
struct ServerReports {
    /// Nil for a candidate, and before the first report.
    private(set) var role: RoleReport?
    /// Leading does not count: if a program reports only its leaders, no majority ever confirms one.
    private(set) var hasReportedRole = false
    /// See `Backtrace`.
    private(set) var crash: ChildExit?
    /// Whether the process has said that it waits for a majority before it listens.
    private(set) var needsMajority = false
    private var standing: String?

    var mayVote: Bool { standing == nil || standing == "voter" }

    var isRemoved: Bool { standing == "removed" }

    /// Whether the server is a voter that has not yet led or followed in any term.
    var awaitsElection: Bool { standing == "voter" && (role == nil || role?.term == Term.zero) }

    private struct Event: Decodable {
        var event: String
        var role: String?
        var term: UInt64?
        var standing: String?
    }

    /// Records a report at the end of the line. Text may precede it, because the program's buffered output can
    /// end in the middle of a line.
    /// - Returns: the line for people, with the report as a sentence.
    mutating func read(_ line: String) -> String {
        crash = crash ?? Backtrace.crash(in: line.utf8)
        guard let start = line.utf8.lastIndex(of: UInt8(ascii: "{")),
            let event = try? JSONDecoder().decode(Event.self, from: Data(line.utf8[start...]))
        else { return line }
        let text = String(decoding: line.utf8[..<start], as: UTF8.self)
        if event.event == "role", let name = event.role, let term = event.term {
            if name != "leader" { hasReportedRole = true }
            role = ["leader", "follower"].contains(name) ? RoleReport(leads: name == "leader", term: Term(term)) : nil
            return "\(text)[\(name) in term \(term)]"
        }
        if event.event == "needs-majority" {
            needsMajority = true
            return "\(text)[needs a majority]"
        }
        guard event.event == "standing", let standing = event.standing else { return line }
        self.standing = standing
        return "\(text)[\(standing)]"
    }
}
