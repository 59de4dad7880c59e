import ConclaveNet
import ConclaveProgram
import ConclaveRaft
import ConclaveSystem
import RaftCore

/// Throws if a change adds a server at a port for clients or for HTTP. A server that does not answer may start later.
func requirePeerPorts(in words: [String], _ options: AdminOptions) throws(CommandFailure) {
    guard case .change(let steps)? = AdminCommand(words: words) else { return }
    for case .add(let record) in steps {
        // The loopback address of a cluster on another machine is not this machine's.
        guard let address = try? HostAddress(record.peerAddress),
            !address.isLoopback || options.firstEndpoints.allSatisfy(\.isLoopback),
            servesClients(address, timeoutSeconds: options.timeouts.seconds(1, for: address))
        else { continue }
        throw CommandFailure(
            code: .errorReply,
            message: "\(address) is a port for clients. Pass the --peer-port of server \(record.id.rawValue)"
        )
    }
}

/// Sends no password. A peer port takes the request for the start of a greeting, and closes without an answer or a log
/// line.
private func servesClients(_ address: HostAddress, timeoutSeconds: Int) -> Bool {
    guard let socket = try? RESPClient.connect(host: address.host, port: address.port, timeoutSeconds: timeoutSeconds)
    else { return false }
    defer { socket.close() }
    try? socket.set(.blockingTimeout(seconds: timeoutSeconds))
    try? socket.writeAll(Array("CONCLAVE\r\n".utf8))
    socket.shutDownOutput()
    var reply = [UInt8](repeating: 0, count: 64)
    _ = try? socket.read(into: &reply)
    return ["-ERR", "-NOAUTH", "HTTP/1."].contains { reply.starts(with: $0.utf8) }
}
