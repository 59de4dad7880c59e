import ConclaveNet
package import ConclaveRaft
import RaftCore

extension Command {
    package enum Cluster: Hashable, Sendable {
        /// The leader runs this, whichever server receives it.
        case administrate(AdminCommand)
        case members
        case info
        case health
        case snapshot
        case backup(BackupRequest)
        case hash
        case repairTime
        /// A CONFIG SET that includes `notify-keyspace-events`.
        case setSettings([Bytes])
    }

    /// `RAFT.NODE [LIST]`, `RAFT.NODE ADD id host:port [LEARNER]`, `RAFT.NODE REMOVE id`, `RAFT.NODE PROMOTE id`,
    /// `RAFT.NODE DEMOTE id`, or `RAFT.NODE CHANGE` followed by one or more of these, applied as a single change.
    static func parseNode(_ request: RESPRequest) throws(ReplyError) -> Command {
        guard request.count > 1 else { return .cluster(.members) }
        let subcommand = request[1]
        if subcommand.isWord("list") {
            try expect(2, request)
            return .cluster(.members)
        } else if subcommand.isWord("add") {
            return .cluster(.administrate(.add(try parseMember(request))))
        } else if subcommand.isWord("remove") {
            try expect(3, request)
            return .cluster(.administrate(.remove(try node(request[2]))))
        } else if subcommand.isWord("promote") {
            try expect(3, request)
            return .cluster(.administrate(.promote(try node(request[2]))))
        } else if subcommand.isWord("demote") {
            try expect(3, request)
            return .cluster(.administrate(.demote(try node(request[2]))))
        } else if subcommand.isWord("change") {
            return .cluster(.administrate(.change(try parseSteps(request))))
        }
        return try parseHelp(.raftNode, request)
    }

    /// Without LEARNER, the server is promoted to voter automatically when it has caught up.
    private static func parseMember(_ request: RESPRequest) throws(ReplyError) -> MemberRecord {
        guard (4...5).contains(request.count) else { throw .wrongCount("raft.node|add") }
        guard request.count == 4 || request[4].isWord("learner") else { throw .syntax }
        return try member(request[2], request[3], isLearner: request.count == 5)
    }

    private static func member(_ id: Bytes, _ place: Bytes, isLearner: Bool) throws(ReplyError) -> MemberRecord {
        let address: HostAddress
        do { address = try HostAddress(place.text) } catch {
            throw ReplyError(message: "\(error)")
        }
        guard !address.isWildcard else { throw ReplyError(message: "invalid host: use the server's own address") }
        guard address.port > 0 else { throw ReplyError(message: "invalid port: use 1 to 65535") }
        return MemberRecord(try node(id), peerAddress: "\(address)", isToBePromoted: !isLearner)
    }

    /// `ADD id host:port [LEARNER]`, `PROMOTE id`, `DEMOTE id` and `REMOVE id`, one or more in any order.
    private static func parseSteps(_ request: RESPRequest) throws(ReplyError) -> [ConfigurationStep] {
        var steps: [ConfigurationStep] = []
        var place = 2
        func word(_ offset: Int) throws(ReplyError) -> Bytes {
            guard place + offset < request.count else { throw .wrongCount("raft.node|change") }
            return request[place + offset]
        }
        repeat {
            guard steps.count < AdminCommand.stepBound else {
                throw ReplyError(message: "a change has at most \(AdminCommand.stepBound) steps")
            }
            let kind = try word(0)
            if kind.isWord("add") {
                let isLearner = place + 3 < request.count && request[place + 3].isWord("learner")
                steps.append(.add(try member(try word(1), try word(2), isLearner: isLearner)))
                place += isLearner ? 4 : 3
                continue
            }
            if kind.isWord("promote") {
                steps.append(.promote(try node(try word(1))))
            } else if kind.isWord("demote") {
                steps.append(.demote(try node(try word(1))))
            } else if kind.isWord("remove") {
                steps.append(.remove(try node(try word(1))))
            } else {
                throw .syntax
            }
            place += 2
        } while place < request.count
        return steps
    }

    static func parseTransfer(_ request: RESPRequest) throws(ReplyError) -> Command {
        guard request.count <= 2 else { throw .wrongCount("raft.transfer_leader") }
        let target: NodeID? = request.count == 2 ? try node(request[1]) : nil
        return .cluster(.administrate(.transferLeadership(to: target)))
    }

    private static func node(_ word: Bytes) throws(ReplyError) -> NodeID {
        let number = try integer(word)
        guard (1...Int64(Int32.max)).contains(number) else { throw ReplyError(message: "a server's id is at least 1") }
        return NodeID(UInt64(number))
    }
}

extension AdminError {
    /// The error for a Redis client. `RaftError.reply` defines what a client may conclude from it.
    package var reply: RESPReply {
        switch self {
        case .request(let error): error.reply
        case .refused(let refusal): .error("ERR", refusal.description)
        }
    }
}

extension AdminRefusal {
    /// The inverse of `AdminError.reply`. Servers send a refusal in that form, which has no code of its own.
    package init?(reply: RESPReply) {
        guard let refusal = Self.allCases.first(where: { AdminError.refused($0).reply == reply }) else { return nil }
        self = refusal
    }
}
