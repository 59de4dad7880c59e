import Conclave

/// Why a call to an `ActorCluster` failed.
///
/// ```swift
/// do {
///     print(try await orders.ask("17") { .total($0) })
/// } catch let error as RemoteError {
///     print("the handler threw \(error.typeName): \(error.text)")
/// } catch let error as ClusterError where error.reason == .outcomeUnknown {
///     print("the message may have taken effect")
/// }
/// ```
public struct ClusterError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The kind of failure. Later versions may add kinds.
    public struct Reason: Hashable, Sendable, CustomStringConvertible {
        /// The name of the kind.
        public let description: String

        /// Another actor has the name, or this server already uses it for another type or singleton.
        public static let nameTaken = Reason(description: "nameTaken")
        /// No actor has the name.
        public static let notFound = Reason(description: "notFound")
        /// This server did not reach a majority before the timeout. Retrying is safe.
        public static let noMajority = Reason(description: "noMajority")
        /// The call timed out although this server reaches a majority. Retrying is safe.
        public static let timeout = Reason(description: "timeout")
        /// The name's actor is on a server that this one did not reach before the timeout.
        public static let unreachable = Reason(description: "unreachable")
        /// The cluster has its maximum of servers, names, singletons or groups, or its disks are full. Or a turn of a
        /// durable actor exceeds a limit, and has changed nothing.
        public static let limit = Reason(description: "limit")
        /// An option or an argument cannot be used.
        public static let invalid = Reason(description: "invalid")
        /// This server has stopped.
        public static let stopped = Reason(description: "stopped")
        /// The message for a durable actor may or may not have taken effect. Retrying is safe with a request id.
        public static let outcomeUnknown = Reason(description: "outcomeUnknown")
        /// The durable actor has handled the request, but its answer is not available. That answer may have been a
        /// refusal, so this is no success. A retry with the same request id fails in the same way.
        public static let answerLost = Reason(description: "answerLost")
        /// Another message has used this request id, and has taken effect. It may be an earlier form of this request.
        public static let requestIDReused = Reason(description: "requestIDReused")
        /// The build that owns a durable actor cannot use its state or the message. Nothing has changed.
        public static let incompatible = Reason(description: "incompatible")
    }

    /// The kind of failure.
    public let reason: Reason
    /// A message that says what happened and what to do.
    public let description: String
    /// Whether earlier steps of the call may have been committed. It does not travel between servers.
    var mayFollowCommits = false

    package init(_ reason: Reason, _ description: String) {
        self.reason = reason
        self.description = description
    }

    /// Compares the reasons and the descriptions.
    public static func == (a: ClusterError, b: ClusterError) -> Bool {
        a.reason == b.reason && a.description == b.description
    }

    /// Hashes the reason and the description.
    public func hash(into hasher: inout Hasher) {
        hasher.combine(reason)
        hasher.combine(description)
    }

    static let stopped = ClusterError(.stopped, "this server of the cluster has stopped")
    static let runsAlone = ClusterError(
        .invalid,
        "this server runs alone. To add others, restart it with "
            + "ActorClusterOptions(address:secret:directory:isNewCluster:) and isNewCluster: false"
    )
    package static let noMajority = ClusterError(
        .noMajority,
        "this server does not reach a majority of the cluster. Check that the others run and are reachable"
    )
}

extension ClusterError: EffectEvidence {
    /// Without `timeout`, `noMajority` and `stopped`, after which a command may still be committed.
    private static let refusals: [Reason] = [
        .nameTaken, .notFound, .unreachable, .limit, .invalid, .incompatible, .conflict, .positionLost,
    ]

    package var provesNoEffect: Bool { !mayFollowCommits && Self.refusals.contains(reason) }
}
