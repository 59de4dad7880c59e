package import Conclave
import ConclaveSystem

/// Which sockets are served first if many are ready.
package enum SocketUrgency: Sendable {
    /// For the few sockets between the servers of a cluster.
    case urgent
    case ordinary
}

extension ActorSystem {
    /// The watcher for sockets whose owners are actors of this system. Lives as long as the system.
    ///
    /// On Linux, the system's own workers wait for the sockets. Dispatch watches the sockets on other platforms.
    /// A simulated system has its machine's kernel.
    package func socketEvents(_ urgency: SocketUrgency = .ordinary) throws(SocketError) -> any SocketEvents {
        do throws(Errno) {
            if Platform.hasEpoll, let poller = try poller({ () throws(Errno) in try EpollPoller() }) {
                return urgency == .urgent ? poller.urgent : poller.ordinary
            }
        } catch {
            throw SocketError(.watch, error)
        }
        return simulatedKernel ?? DispatchSocketEvents.shared
    }
}
