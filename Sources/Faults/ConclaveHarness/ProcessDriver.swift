package import ConclaveFaultLanguage
package import RaftCore

/// Applies faults to real processes, for a `ProcessCluster` and for torture. All methods block.
package protocol ProcessDriver {
    var proxy: FaultProxy { get }
    /// The servers' processes, in the order of their places.
    var processes: [HarnessServer] { get }

    /// Called before each fault. `isHarmful` is false for a repair, and if the fault finds nothing to break.
    func record(_ fault: Fault, on servers: [NodeID], isHarmful: Bool)
    /// Called before each change of a process, which is skipped if this returns false.
    func admit(_ change: ProcessFault, of server: NodeID) -> Bool
    /// Applies a fault that needs more than signals and the proxy.
    func operate(_ fault: Fault, on server: NodeID) throws
    /// Starts those of the servers that have no process.
    func start(_ servers: [NodeID]) throws
    /// Waits for the condition. Throws after a timeout, or if the run has failed.
    func require(_ what: String, _ condition: () throws -> Bool) throws
}

extension ProcessDriver {
    /// Applies faults that begin together, and returns when they are in effect.
    ///
    /// - Parameter leader: not nil if a fault aims at the leader.
    /// - Returns: the servers that were passed to `start`.
    @discardableResult
    package func apply(_ faults: [Fault], leader: NodeID?) throws -> [NodeID] {
        let all = processes.map(\.id)
        let aimed = faults.map { (fault: $0, servers: $0.servers(among: all, leader: leader)) }
        // Of servers that are killed together, none may see the end of another.
        if faults.count > 1 { for case (.kill, let servers) in aimed { process(servers[0]).pause() } }
        var applied: [FaultEffect] = []
        var starting: [NodeID] = []
        for (fault, servers) in aimed {
            guard fault.isPossibleOnProcesses else {
                record(fault, on: servers, isHarmful: true)
                try operate(fault, on: servers[0])
                continue
            }
            // Two faults are the same if one names the leader, and the other its number.
            let effects = fault.effects(on: servers, among: all).filter { !applied.contains($0) }
            guard !effects.isEmpty else { continue }
            applied += effects
            record(fault, on: servers, isHarmful: effects.contains(where: isHarmful))
            for effect in effects { try apply(effect, starting: &starting) }
        }
        // A server may listen only when it has reached the others, so all start together.
        try start(starting)
        return starting
    }

    private func apply(_ effect: FaultEffect, starting: inout [NodeID]) throws {
        switch effect {
        case .links(let links, let condition): for link in links { proxy.set(condition, on: link) }
        case .disconnect(let links):
            proxy.disconnect(links)
            try require("the connections to close") { !proxy.isDisconnecting }
        case .timedPause(let id, let duration): try pause(process(id), for: duration)
        case .process(let change, let id):
            guard admit(change, of: id) else { return }
            let server = process(id)
            switch change {
            case .pause: return try pause(server, for: nil)
            case .kill, .restart: server.kill()
            case .resume: server.resume()
            case .stop: server.stop()
            case .start: break
            }
            if server.isStopping { try require("server \(id.word) to end after SIGTERM") { !server.isStopping } }
            if change != .kill, change != .stop { starting.append(id) }
        }
    }

    private func pause(_ server: HarnessServer, for duration: Duration?) throws {
        server.pause(for: duration)
        try require("server \(server.id.word) to pause") { !server.isPausing }
    }

    private func isHarmful(_ effect: FaultEffect) -> Bool {
        switch effect {
        case .links(let links, let condition): !links.isEmpty && condition != .healthy
        case .disconnect(let links): !links.isEmpty
        case .process(.resume, _), .process(.start, _): false
        case .process(_, let id), .timedPause(let id, _): process(id).hasProcess
        }
    }

    private func process(_ id: NodeID) -> HarnessServer {
        guard let process = processes.first(where: { $0.id == id }) else { preconditionFailure("there is no \(id)") }
        return process
    }
}
