import ConclaveNet
import ConclaveProgram
import ConclaveRaft
import ConclaveRaftLog
import Dispatch
import RaftCore

extension NodeOptions {
    private static let retryInterval = DispatchTimeInterval.milliseconds(250)

    /// Waits for the names without which a server cannot start: the one to listen on, and the one to join.
    ///
    /// - Parameter finish: called once, on any thread, with options that need no lookup.
    func awaitNames(lastReason: String? = nil, _ finish: @escaping @Sendable (Result<NodeOptions, any Error>) -> Void) {
        guard access.hostName != nil || joinsByName else { return finish(.success(self)) }
        // Lookups block, so they get a thread of their own.
        DispatchQueue(label: "conclave.names").asyncAfter(
            deadline: lastReason == nil ? .now() : .now() + Self.retryInterval
        ) {
            let reason: String
            do { return finish(.success(try resolved())) } catch let failure as UnresolvedName {
                reason = "\(failure)"
            } catch let failure as CommandFailure where failure.code == .unavailable {
                // The rest of the message is advice for clients.
                reason = failure.message.split(separator: ". ").first.map(String.init) ?? ""
            } catch {
                return finish(.failure(error))
            }
            if reason != lastReason { StandardStreams.log("server \(id.rawValue) waits and tries again: \(reason)") }
            awaitNames(lastReason: reason, finish)
        }
    }

    private var joinsByName: Bool { join != nil && join?.numeric == nil }

    private func resolved() throws -> NodeOptions {
        var options = self
        if joinsByName { options.clusterID = try findClusterID() }
        guard let name = access.hostName else { return options }
        options.access.host = try name.ownAddress(in: SystemResolver.resolveBlocking(name))
        if options.access.host.isMachineLocal {
            StandardStreams.log(
                "warning: \(name.host) is \(options.access.host.host) here, which other machines cannot reach. If they "
                    + "must, pass --host with this machine's address, or 0.0.0.0"
            )
        }
        return options
    }
}
