package import ConclaveNet

package enum AdminAction: Equatable {
    case status
    case watchStatus
    case members
    case health
    case hash
    case snapshot
    case saveBackup(path: String)
    case checkBackup(path: String)
    case add(id: Int, address: HostAddress, isLearner: Bool)
    case remove(id: Int)
    case promote(id: Int)
    case demote(id: Int)
    /// The arguments of RAFT.NODE CHANGE.
    case change([String])
    /// Nil lets the leader choose.
    case transfer(to: Int?)
}

package struct AdminOptions: Equatable {
    var action: AdminAction
    /// The client addresses to ask. Nil means the default ports on `host`, and the members that they know.
    package var endpoints: [HostAddress]?
    package var host = HostAddress.loopback(port: 0)
    package var password: Secret?
    /// What may be wrong with the file of the password.
    package var warning: String?
    package var json = false
    /// Whether a backup may replace that of another cluster.
    package var isForced = false
    var timeouts = TimeoutOverrides()
    var defaultPorts: [UInt16] = [7001, 7002, 7003]

    package init(action: AdminAction) {
        self.action = action
    }

    /// The servers to ask before the members are known.
    var firstEndpoints: [HostAddress] { endpoints ?? defaultPorts.map(host.with(port:)) }

    /// The address of a member. A member that advertises loopback is on the machine that was asked.
    func endpoint(advertised text: String) -> HostAddress? {
        guard let address = try? HostAddress(text) else { return nil }
        return address.isLoopback && !host.isLoopback ? host.with(port: address.port) : address
    }
}
