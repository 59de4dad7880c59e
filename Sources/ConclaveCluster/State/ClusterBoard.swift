import Conclave
import Synchronization

/// The latest state of this server's replica, for any thread to read. During a replay of the log it is out of date.
package final class ClusterBoard: Sendable {
    struct Content {
        var ownership = Ownership()
        var nameCount = 0
        /// Any `listedNameLimit` of the names, for people. No decision depends on them.
        var someNames: [(key: ClusterName, value: NameBinding)] = []
    }

    static let listedNameLimit = 100

    /// Published when tenures, singletons or Raft's members may have changed.
    let changes = Topic<Void>()
    private let latest = Mutex(Content())

    var content: Content { latest.withLock { $0 } }

    /// Never keeps all names: the next command would have to copy them.
    func publish(_ state: ClusterState, isOnlyNames: Bool) {
        let someNames = Array(state.names.prefix(Self.listedNameLimit))
        latest.withLock { $0 = Content(ownership: state.ownership, nameCount: state.names.count, someNames: someNames) }
        if !isOnlyNames { changes.publish(()) }
    }
}
