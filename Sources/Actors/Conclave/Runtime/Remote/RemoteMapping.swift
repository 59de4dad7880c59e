/// Says who made a mapped reference of another server, so that a topic or a group can replace it after a restart.
package struct RemoteMapping: Sendable {
    /// Equal for all mappings that one actor makes of one actor.
    package struct Origin: Hashable, Sendable {
        package let server: UInt64
        package let process: UInt64
        /// The numbers of the two actors in that process.
        package let actor: UInt64
        package let maker: UInt64

        package init(server: UInt64, process: UInt64, actor: UInt64, maker: UInt64) {
            self.server = server
            self.process = process
            self.actor = actor
            self.maker = maker
        }
    }

    package let origin: Origin
    /// The maker's incarnation.
    package let incarnation: UInt32

    package init(_ origin: Origin, incarnation: UInt32) {
        self.origin = origin
        self.incarnation = incarnation
    }
}

extension ActorHandle {
    /// Nil unless this is a mapped reference that an actor of this process has made.
    package var maker: (actor: ActorHandle, incarnation: UInt32)? {
        cell.mapping?.maker.map { (ActorHandle($0.cell), $0.incarnation) }
    }

    /// Nil unless this is a proxy, and `setRemoteMapping` was called.
    package var remoteMapping: RemoteMapping? { cell.proxy?.mapping }

    /// Only the first call for a proxy has an effect.
    package func setRemoteMapping(_ mapping: RemoteMapping) { cell.proxy?.setMapping(mapping) }
}
