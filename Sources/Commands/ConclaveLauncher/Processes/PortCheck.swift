import ConclaveAdmin
internal import ConclaveNet
import ConclaveProgram
internal import ConclaveStoreNode
import ConclaveSystem

/// Checks that all ports of a plan are free before any server starts.
enum PortCheck {
    /// - Throws: `CommandFailure` with `.unavailable` that lists the ports in use and says how to choose others.
    static func requireFree(_ plan: ClusterPlan) throws(CommandFailure) {
        let ports = plan.servers.map(\.clientPort) + plan.servers.map(\.peerPort)
        let host = plan.access.host
        do { _ = try Socket.listen(on: host) } catch {
            throw CommandFailure(code: .unavailable, message: "--host: \(error)")
        }
        let taken = ports.filter { !isFree($0, on: host) }
        guard let first = taken.first else { return }
        let list = taken.map(String.init).joined(separator: ", ")
        let noun = taken.count == 1 ? "port \(list) on \(host.host) is" : "ports \(list) on \(host.host) are"
        throw CommandFailure(
            code: .unavailable,
            message: """
                \(noun) in use by another program, perhaps another cluster; choose others with --port PORT \
                (to find the program: lsof -i :\(first))
                """
        )
    }

    /// Whether a listener could use the port now. Closed connections of an earlier run do not prevent that.
    static func isFree(_ port: UInt16, on host: SocketAddress = .loopback(port: 0)) -> Bool {
        // On macOS, a listener on one address and one on all addresses can have the same port.
        if !Platform.sharesBoundAddresses, acceptsConnections(port, on: host) { return false }
        return (try? Socket.listen(on: host.with(port: port))) != nil
    }

    static func acceptsConnections(_ port: UInt16, on host: SocketAddress) -> Bool {
        let socket = try? RESPClient.connect(host: host.host, port: port, timeoutSeconds: 1)
        socket?.close()
        return socket != nil
    }
}
