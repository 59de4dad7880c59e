import ConclaveFaultLanguage
import Dispatch
import RaftCore
import Synchronization

/// Serves one call that applies faults to a `ProcessCluster`.
struct ClusterDriver: ProcessDriver {
    enum Origin: Equatable {
        case test
        /// Without a known leader, another server takes the leader's place in a fault.
        case seed(knowsLeader: Bool)
    }

    let cluster: ProcessCluster
    let origin: Origin
    /// A signal ends the current or the next wait.
    let cancellation = DispatchSemaphore(value: 0)

    var proxy: FaultProxy { cluster.proxy }
    var processes: [HarnessServer] { cluster.members }

    func record(_ fault: Fault, on servers: [NodeID], isHarmful: Bool) {
        var words = fault.unambiguousText.split(separator: " ").map(String.init)
        if isHarmful { cluster.state.withLock { $0.faultCounts[words[0], default: 0] += 1 } }
        guard isHarmful || origin == .test || fault == .repair else { return }
        guard origin == .seed(knowsLeader: false) else { return cluster.log.add(fault.text(on: servers)) }
        words.replaceSubrange(1..<1 + servers.count, with: servers.map(\.word))
        cluster.log.add(words.joined(separator: " "))
    }

    func admit(_ change: ProcessFault, of server: NodeID) -> Bool {
        cluster.state.withLock { state in
            guard origin == .test else { return !state.keptDown.contains(server) }
            switch change {
            case .kill, .stop: state.keptDown.insert(server)
            case .resume, .restart, .start: state.keptDown.remove(server)
            case .pause: break
            }
            return true
        }
    }

    func operate(_ fault: Fault, on server: NodeID) { preconditionFailure("the harness has no fault '\(fault)'") }

    func start(_ servers: [NodeID]) throws { for id in servers { try cluster.spawn(cluster.member(id)) } }

    func require(_ what: String, _ condition: () throws -> Bool) throws {
        let start = ContinuousClock.now
        while true {
            let isLate = ContinuousClock.now - start > cluster.options.patience
            if try condition() { return }
            try cluster.check()
            if isLate { throw cluster.timeout(of: what) }
            if cancellation.wait(timeout: .now() + .milliseconds(5)) == .success { throw CancellationError() }
        }
    }
}
