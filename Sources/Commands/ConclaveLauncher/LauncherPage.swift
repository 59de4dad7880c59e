import Conclave
import ConclaveFaultLanguage
import ConclaveNet
import ConclaveProgram
import ConclaveStoreNode
import ConclaveText
import RaftCore

/// The launcher's side of the live page. `ClusterShell` owns it.
struct LauncherPage {
    let url: String
    let server: PageServer
    /// Nil without `--faults`.
    let proxy: FaultProxy?
    private let system: ActorSystem
    private let load: ActorRef<PageLoad.Message>
    private let ids: [NodeID]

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
        let ids = plan.servers.map(\.id)
        let targets = options.hasFaults ? ids.count : 0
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

    /// See `RoleReport.leader`.
    func leader(among servers: [ClusterLauncher.Server]) -> NodeID? {
        var reports: [NodeID: RoleReport] = [:]
        for server in servers where !server.isPaused && server.sequel == nil && server.role != .candidate {
            reports[server.plan.id] = server.term.map { RoleReport(leads: server.role == .leader, term: $0) }
        }
        return RoleReport.leader(among: reports, of: servers.count) { proxy?.condition(of: $0) == .cut }
    }

    /// Changes links and starts writes. Returns what is left for the launcher, which owns the processes.
    /// - Parameter servers: those in the fault's places.
    func inject(_ request: PageFault, servers: [NodeID]) -> [FaultEffect] {
        switch request {
        case .write(let id, let clients, let each): load.send(.write(through: id, clients: clients, each: each))
        case .steadyWrites(let isOn): load.send(.steady(isOn))
        case .fault(let fault):
            if let note = note(on: fault, servers) { server.show(.note(note.text, isFault: note.isFault)) }
            let effects = fault.effects(on: servers, among: ids)
            for effect in effects {
                if case .links(let links, let condition) = effect { set(condition, on: links) }
                if case .disconnect(let links) = effect { proxy?.disconnect(links) }
            }
            return effects
        }
        return []
    }

    /// The launcher announces what happens to processes.
    private func note(on fault: Fault, _ servers: [NodeID]) -> (text: String, isFault: Bool)? {
        func names(_ servers: [NodeID]) -> String { Set(servers).sorted().map(\.word).joined(separator: ", ") }
        let link = "the link between servers " + servers.map(\.word).joined(separator: " and ")
        switch fault {
        case .cutBothWays: return ("\(link) is cut", true)
        case .slowBothWays(_, _, let delay): return ("\(link) is slow: \(delay.secondsText) s each way", true)
        case .healLinks: return ("\(link) is healed", false)
        case .split, .isolate:
            let others = names(ids.filter { !servers.contains($0) })
            return ("the network is split: \(names(servers)) on one side, \(others) on the other", true)
        case .heal, .repair: return proxy?.isHealthy == false ? ("all links are healed", false) : nil
        case .cut, .deafen, .shape, .slowLink, .thinLinks, .disconnect:
            return ("fault: \(fault.text(on: servers))", true)
        default: return nil
        }
    }

    private func set(_ condition: LinkCondition, on links: [Link]) {
        guard let proxy else { return }
        for link in links { proxy.set(condition, on: link) }
        for link in links {
            let both = [link, Link(from: link.to, to: link.from)].map(proxy.condition)
            server.show(.link(PageFault.Link(both), link.from.rawValue, link.to.rawValue))
        }
    }
}

extension PageFault.Link {
    /// The worse one of the conditions of both directions.
    fileprivate init(_ conditions: [LinkCondition]) {
        if conditions.contains(.cut) {
            self = conditions.allSatisfy { $0 == .cut } ? .cut : .oneWay
        } else if conditions.contains(where: { if case .thin = $0 { true } else { false } }) {
            self = .thin
        } else {
            self = conditions.allSatisfy { $0 == .healthy } ? .heal : .slow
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
