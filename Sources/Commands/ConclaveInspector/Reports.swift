// What the inspector shows of a system and its cluster. The names of the properties are those of its JSON, and must
// stay.

import Conclave
import ConclaveCluster
import ConclaveNet
import RaftCore

/// What this process knows without asking any actor.
package struct StatusReport: Codable, Equatable, Sendable {
    package struct Server: Codable, Equatable, Sendable {
        package let id: UInt64
        package let isVoter: Bool
        package let isActive: Bool
        package let isConnected: Bool
        package let messagesSent: Int
        package let messagesReceived: Int
        package let queuedBytes: Int
        package let isEncrypted: Bool
    }

    package struct Singleton: Codable, Equatable, Sendable {
        package let name: String
        package let server: UInt64?
        package let token: UInt64
    }

    package struct Count: Codable, Equatable, Sendable {
        package let total: Int
        package let failed: Int
    }

    package struct Cluster: Codable, Equatable, Sendable {
        package let id: UInt64
        package let hasMajority: Bool
        /// This server's progress in words. Nil if it is up to date.
        package var catchUp: String?
        /// Why this server's last snapshot failed. Nil if it did not.
        package var snapshotFailure: String?
        package let leader: UInt64?
        package let servers: [Server]
        package let singletons: [Singleton]
        package let names: Int
        package let turns: [String: Count]
        package let jobAttempts: [String: Count]
        /// A `LinkEncryption`.
        package let encryption: String
        package let refusals: [RefusalReport]
        package let sizes: SizesReport
    }

    package let system: String
    package let allowsChanges: Bool
    /// What the inspector hides, and how to see it. Nil if it has a password.
    package var notice: String?
    package let deadLetters: Int
    package let failures: Int
    package let restarts: Int
    package let overflows: Int
    package let lateReplies: Int
    package let cluster: Cluster?

    init(_ system: ActorSystem, _ status: ClusterStatus?, allowsChanges: Bool, showsData: Bool = true) {
        let counts = system.counts
        self.system = system.name
        self.allowsChanges = allowsChanges && showsData
        notice = showsData ? nil : InspectedProgram.noPasswordText
        deadLetters = counts.deadLetters
        failures = counts.failures
        restarts = counts.restarts
        overflows = counts.overflows
        lateReplies = counts.lateReplies
        cluster = status.map { status in
            Cluster(
                id: status.id.rawValue,
                hasMajority: status.hasMajority,
                catchUp: status.catchUp?.description,
                snapshotFailure: status.snapshotFailure,
                leader: status.leader?.rawValue,
                servers: status.members.map {
                    Server(
                        id: $0.id.rawValue,
                        isVoter: $0.isVoter,
                        isActive: $0.isActive,
                        isConnected: $0.isConnected,
                        messagesSent: $0.messagesSent,
                        messagesReceived: $0.messagesReceived,
                        queuedBytes: $0.queuedBytes,
                        isEncrypted: $0.isEncrypted
                    )
                },
                singletons: status.singletons.map {
                    Singleton(name: $0.name, server: $0.server?.rawValue, token: $0.token)
                },
                names: status.nameCount,
                turns: status.turns.mapValues { Count(total: $0.total, failed: $0.failed) },
                jobAttempts: status.jobAttempts.mapValues { Count(total: $0.total, failed: $0.failed) },
                encryption: status.encryption.rawValue,
                refusals: status.refusals.map(RefusalReport.init),
                sizes: SizesReport(status.sizes, showsData: showsData)
            )
        }
    }
}

package struct ActorReport: Codable, Equatable, Sendable {
    /// Failures without a pause of ten minutes between them.
    package struct Failures: Codable, Equatable, Sendable {
        package let count: Int
        /// The time since the last one.
        package let ageSeconds: Double
        package let error: String
    }

    /// Sums over an actor and all actors below it.
    package struct Totals: Codable, Equatable, Sendable {
        package var actors = 1
        package var stuck = 0
        package var failing = 0
        package var full = 0
        package var mailbox = 0
        package var isMailboxCapped = false
        package var restarts = 0
        package var messagesPerSecond = 0.0
    }

    /// The numbers of its ancestors and its own, such as `3.1.17`. The root has `0`. Empty if it has ended.
    package let id: String
    package let name: String
    package let path: String
    package let type: String
    /// An `ActorSnapshot.State`, `awaiting` in an asynchronous handler, or `ended`.
    package let state: String
    /// A lower bound on the time in its current handler.
    package let busySeconds: Double?
    package let isStuck: Bool
    /// Nil if the actor was too busy to count it.
    package let mailbox: Int?
    /// Whether the count has stopped at its limit, so that more messages may wait.
    package let isMailboxCapped: Bool
    package let capacity: Int?
    package let restarts: Int
    /// Nil until two scans have reached the actor.
    package let messagesPerSecond: Double?
    package let totals: Totals
    /// The number of children that are not collapsed.
    package let childCount: Int
    package var isLibrary = false
    /// Whether it keeps failing, or waits for its restart after a failure.
    package var isFailing = false
    /// Whether its mailbox is full, or has overflowed since the previous scan.
    package var isFull = false
    /// Nil if it has not failed lately.
    package var failures: Failures?
    /// Some of the children, the urgent ones first.
    package var children: [ActorReport] = []
}

package struct TreeReport: Codable, Equatable, Sendable {
    /// The totals of the whole system.
    package let totals: ActorReport.Totals
    /// Whether the system has more than `ActorTree.maximumActors`.
    package let isTruncated: Bool
    /// False in the first scan.
    package let hasRates: Bool
    package let refreshSeconds: Double
    /// The first actors that are stuck, keep failing, or have a full or a long mailbox, in the whole system.
    package let urgent: [ActorReport]
    /// After a search or a sort, its `children` are a flat list of the actors below it.
    package let top: ActorReport
    /// How many of the library's own actors are left out.
    package let collapsed: Int
    /// The length of the flat list, if there is one.
    package let matches: Int?
    /// The value of `after` for further children of `top`.
    package let next: String?
}
