import Conclave
import ConclaveFaultProxy
import ConclaveNet
import ConclaveProgram
import ConclaveStoreNode
import ConclaveText
import RaftCore

/// The launcher's side of the live page. `ClusterShell` owns it.
struct LauncherPage {
    /// The one-way delay of a slow link. A round trip stays shorter than the default election timeout.
    private static let slowDelay = Duration.milliseconds(100)

    let url: String
    let server: PageServer
    /// Nil without `--faults`.
    let proxy: FaultProxy?
    private let system: ActorSystem
    private let load: ActorRef<PageLoad.Message>
    private let ids: [UInt64]

    /// Returns nil if the page is off.
    init?(
        _ plan: ClusterPlan,
        _ options: ClusterOptions,
        request: @escaping @Sendable (PageServer.Request) -> Void
    ) throws(CommandFailure) {
        let access = options.access
        let socket = try options.httpPort.listen(
            on: access.host,
            preferred: options.basePort == ClusterOptions().basePort ? HTTPPort.usual : nil,
            reserved: plan.servers.flatMap { [$0.clientPort, $0.peerPort] }
        )
        guard let socket else { return nil }
        let system = ActorSystem("launcher", workers: 1)
        let ids = plan.servers.map(\.id.rawValue)
        let targets: Set<UInt64> = options.hasFaults ? Set(ids) : []
        let addresses = plan.servers.map { ($0.id.rawValue, access.localAddress(port: $0.clientPort)) }
        do {
            let server = try PageServer.start(on: socket, in: system, password: access.password, faultTargets: targets)
            { asked, _ in
                request(asked)
            }
            load = try system.spawn("load") {
                PageLoad(servers: Dictionary(uniqueKeysWithValues: addresses), password: access.password, page: server)
            }
            proxy = options.hasFaults ? try FaultProxy(in: system) : nil
            self.server = server
        } catch {
            throw CommandFailure(code: .unavailable, message: "cannot serve the page: \(error). Pass --http-port off")
        }
        self.system = system
        self.ids = ids
        url = access.pageURL(of: socket)
    }

    func show(_ servers: [ClusterLauncher.Server]) {
        let states = servers.map { (Int($0.plan.id.rawValue), $0.processState) }
        server.show(.processes(Dictionary(uniqueKeysWithValues: states)))
    }

    func announce(_ announcement: Announcement) {
        switch announcement {
        case .nodeExited, .nodePaused, .nodeQuarantined, .error:
            server.show(.note(announcement.sentence, isFault: true))
        case .nodeReady(let id): server.show(.note("server \(id.rawValue) has started", isFault: false))
        default: if announcement.isShownAboveTable { server.show(.note(announcement.sentence, isFault: false)) }
        }
    }

    /// Changes links and starts writes. Returns the events for the launcher, which owns the processes.
    func inject(_ fault: PageFault) -> [LauncherEvent] {
        switch fault {
        case .process(let fault, let id): return [.fault(fault, NodeID(id))]
        case .replace(let id): return [.replacementRequested(NodeID(id))]
        case .link(let state, let a, let b):
            set(state, between: [a], and: [b])
            let effect =
                state == .slow ? "slow: \(Self.slowDelay.secondsText) s each way" : state == .cut ? "cut" : "healed"
            server.show(.note("the link between servers \(a) and \(b) is \(effect)", isFault: state != .heal))
        case .split(let side):
            let sides = [side.sorted(), ids.filter { !side.contains($0) }]
            set(.cut, between: sides[0], and: sides[1])
            let names = sides.map { $0.map(\.description).joined(separator: ", ") }
            server.show(.note("the network is split: \(names[0]) on one side, \(names[1]) on the other", isFault: true))
        case .repair:
            if proxy?.links.values.contains(where: { $0.condition != .healthy }) == true {
                set(.heal, between: ids, and: ids)
                server.show(.note("all links are healed", isFault: false))
            }
            return ids.map { .fault(.resume, NodeID($0)) }
        case .write(let id, let clients, let each): load.send(.write(through: id, clients: clients, each: each))
        case .steadyWrites(let isOn): load.send(.steady(isOn))
        }
        return []
    }

    private func set(_ state: PageFault.Link, between side: [UInt64], and others: [UInt64]) {
        let condition: LinkCondition =
            switch state {
            case .cut: .cut
            case .slow: .slow(Self.slowDelay)
            case .heal: .healthy
            }
        for link in Link.between(side.map { NodeID($0) }, and: others.map { NodeID($0) }) where link.from != link.to {
            proxy?.set(condition, on: link)
            server.show(.link(state, link.from.rawValue, link.to.rawValue))
        }
    }
}

extension ClusterLauncher.Server {
    fileprivate var processState: ProcessState {
        if isPaused { return .paused }
        return switch state {
        case .notStarted, .starting: .starting
        case .running: .running
        case .restarting, .failed, .killed, .stopped: .down
        }
    }
}
