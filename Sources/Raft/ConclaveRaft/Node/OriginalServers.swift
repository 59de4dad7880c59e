import Conclave
import ConclaveNet
package import ConclaveRaftLog
import Dispatch
package import RaftCore
import Synchronization

extension Configuration {
    /// The servers that a backup lists. None if that list is unreadable: the restore reports any damage.
    package init(listedIn backup: SnapshotReader) {
        self = (try? backup.configuration()).flatMap { Configuration(decoding: $0) } ?? .unknown
    }

    /// Returns the servers for which `ask` has an answer. Asks all at once, because each lookup or server may hang.
    package func askAll<Answer: Sendable>(_ ask: @escaping @Sendable (MemberRecord) -> Answer?)
        -> [(id: NodeID, seen: Answer)]
    {
        let running = Mutex<[(id: NodeID, seen: Answer)]>([])
        let group = DispatchGroup()
        for record in records {
            DispatchQueue(label: "conclave.ask").async(group: group) {
                if let seen = ask(record) { running.withLock { $0.append((record.id, seen)) } }
            }
        }
        group.wait()
        return running.withLock { $0 }.sorted { $0.id < $1.id }
    }
}

/// Why a restore is refused: these servers answer at the addresses in its backup.
package struct OriginalServers: Error, CustomStringConvertible {
    private let places: [String]

    package var description: String { text(toForce: "pass isForced: true") }

    package func text(toForce option: String) -> String {
        """
        the backup's cluster seems to run: \(places.joined(separator: ", ")). A restore would start a second cluster \
        that does the same work again. Stop the old servers. For a copy that can do no harm, \(option)
        """
    }

    /// Asks at the peer ports, and blocks for at most 10 s. Nil if no server answers.
    ///
    /// Servers of the `new` cluster do not count: they may wait at the old addresses until they are added. Those with
    /// a secret say so only to a caller that knows it.
    init?(among members: Configuration, restoredAs new: ClusterID, secret: Secret?) {
        guard members.records.contains(where: { !$0.peerAddress.isEmpty }) else { return nil }
        let system = ActorSystem("restore", workers: 1, failureOutput: .none)
        defer { Task { await system.shutdown() } }
        let running = members.askAll { record -> HostAddress? in
            guard let address = try? HostAddress(record.peerAddress) else { return nil }
            return ServerQuestion(record.id, new: new).ask(at: address, secret: secret, in: system) ? address : nil
        }
        guard !running.isEmpty else { return nil }
        places = running.map { "server \($0.id.rawValue) answers at \($0.seen)" }
    }
}

/// One attempt to open a link, with a greeting that every server refuses. So the server changes nothing.
private final class ServerQuestion: PeerLinkOwner {
    /// Only a lookup of a name can take this long.
    private static let timeoutSeconds = 10

    private let id: NodeID
    private let new: ClusterID
    private let answer = Mutex<Bool?>(nil)
    private let answered = DispatchSemaphore(value: 0)

    init(_ id: NodeID, new: ClusterID) {
        self.id = id
        self.new = new
    }

    /// Whether a server answers that may be the listed one.
    func ask(at address: HostAddress, secret: Secret?, in system: ActorSystem) -> Bool {
        var handshake = Handshake(cluster: new.number, node: id, incarnation: 0)
        var links = TCPTransport.Configuration(handshake: handshake, peers: [:])
        links.secret = secret
        links.encrypt(.preferred)
        // The secret is proven for the new cluster, but the greeting names another one.
        handshake.cluster &+= 1
        var configuration = PeerLink.Configuration(to: address, handshake.greeting())
        configuration.terms = links.terms(toReach: id)
        configuration.encryption = links.encryption
        let options = SpawnOptions(onStop: .cancelHandler)
        let link = try? system.spawn(options: options) { [configuration] in
            PeerLink(configuration, events: DispatchSocketEvents(), owner: self)
        }
        guard let link else { preconditionFailure("a new actor system has refused an actor") }
        defer { link.stop() }
        _ = answered.wait(timeout: .now() + .seconds(Self.timeoutSeconds))
        return answer.withLock { $0 } ?? false
    }

    /// The first answer counts.
    private func finish(_ isRunning: Bool) {
        answer.withLock { $0 = $0 ?? isRunning }
        answered.signal()
    }

    func interpret(_ refusal: LinkRefusal, by introduction: [UInt8]) -> LinkRefusal {
        // A refusal before the proof of the secret has an introduction of zeros.
        if introduction.contains(where: { $0 != 0 }) { finish(Handshake(introduction).cluster != new.number) }
        return refusal
    }

    func refusal(of introduction: [UInt8]) -> LinkRefusal? { interpret(.wrongNode, by: introduction) }

    func linkFailed(_ failure: LinkFailure, retryIn wait: Duration) {
        switch failure {
        case .refused(let refusal), .refusedByPeer(let refusal): finish(refusal != .badMagic)
        default: finish(false)
        }
    }

    func linkUp(_ introduction: [UInt8], isEncrypted: Bool) {}
    func linkDown(_ failure: LinkFailure, wasEncrypted: Bool) {}
    func framesDropped(total: Int) {}
    func bytesDelivered() {}
}
