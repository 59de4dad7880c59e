import ConclaveFaultLanguage
import ConclaveProgram
import ConclaveStoreNode
import ConclaveSystem
import Dispatch
import RaftCore

/// Executes the decisions of a `ClusterLauncher` and passes events to it.
///
/// One task runs the loop and owns this value. Children, timers and signals only add events to the stream.
struct ClusterShell {
    /// Longer lines of a server's standard output are discarded.
    private static let longestLineBytes = ServerReport.longestLineBytes
    /// A longer log is renamed to `log.old` when its server starts.
    private static let longestLogBytes = 16 << 20

    private enum Occurrence: Sendable {
        case event(LauncherEvent)
        /// The child has exited but has not been reaped yet.
        case childEnded(NodeID)
        case page(PageServer.Request)
        /// Time to look whether the page's faults are in effect.
        case faultsDue
        case pauseOver(NodeID, number: Int)
    }

    private var plan: ClusterPlan
    private let directory: ClusterDirectory
    private var launcher: ClusterLauncher
    private var display: ClusterDisplay
    private var dataWatch: DataWatch
    private let output: LauncherOutput
    private let page: LauncherPage?
    private let program = ProgramFile()
    /// The executable that each upgraded server runs.
    private var upgraded: [NodeID: ProgramFile.Version] = [:]
    /// The last upgraded executable that rejected its arguments or the data. The launcher does not run it again.
    private var rejecting: ProgramFile.Version?
    private var children: [NodeID: ChildProcess] = [:]
    private var faults = FaultQueue()
    private var isLookAtFaultsDue = false
    /// Counts the page's faults for each process, so that the end of a pause does not undo a later fault.
    private var faultCounts: [NodeID: Int] = [:]
    private let occurrences: AsyncStream<Occurrence>
    private let source: AsyncStream<Occurrence>.Continuation
    private let startedAt = ContinuousClock.now
    /// Started with `nohup`: the launcher and its servers keep running when the terminal closes.
    private let ignoresHangup = ProcessSignal.hangUp.isIgnored

    init(_ plan: ClusterPlan, options: ClusterOptions, _ directory: ClusterDirectory) throws(CommandFailure) {
        self.plan = plan
        self.directory = directory
        launcher = ClusterLauncher(plan)
        let (occurrences, source) = AsyncStream.makeStream(of: Occurrence.self)
        self.occurrences = occurrences
        self.source = source
        dataWatch = DataWatch(options, directory) { source.yield(.event($0)) }
        // The first event comes before any request of the page.
        source.yield(.event(.begin))
        page = try LauncherPage(plan, options) { source.yield(.page($0)) }
        self.plan.peerProxy = page?.proxy?.address
        output = LauncherOutput { source.yield(.event(.outputClosed)) }
        display = ClusterDisplay(plan, options: options, output: output)
    }

    consuming func run() async -> ExitCode {
        let signals = Self.watchSignals(source, ignoresHangup: ignoresHangup)
        defer {
            signals.forEach { $0.cancel() }
            output.finish()
        }
        display.begin()
        if let page { display.announce(.page(url: page.url)) }
        for await occurrence in occurrences {
            let events: [LauncherEvent] =
                switch occurrence {
                case .event(let event): [event]
                case .childEnded(let id): [reap(id)]
                case .page(let request): answer(request)
                case .faultsDue: lookedAtFaults()
                case .pauseOver(let id, let number): faultCounts[id] == number ? [.fault(.resume, id)] : []
                }
            for event in events { if let code = handle(event) { return code } }
            if let code = injectFaults() { return code }
        }
        preconditionFailure("the event stream ended before the launcher did")
    }

    private mutating func answer(_ request: PageServer.Request) -> [LauncherEvent] {
        switch request {
        case .faults(let request, let answer):
            let isAdded = faults.add(request, at: ContinuousClock.now - startedAt, answer: answer)
            if !isAdded { answer("Too many faults are waiting. Try again later.") }
            return []
        case .readiness:
            page?.server.answerProbes(isReady: launcher.hasLeader)
            return []
        case .reports(let isTracing):
            for child in children.values { child.write((isTracing ? ReportRequest.tracing : .plain).rawValue) }
            return []
        }
    }

    private mutating func handle(_ event: LauncherEvent) -> ExitCode? {
        // The results of our own actions come before events in the stream.
        var queue = [event]
        while !queue.isEmpty {
            let next = queue.removeFirst()
            for line in dataWatch.record(next, plan) { display.announce(line) }
            for action in launcher.handle(next, at: ContinuousClock.now - startedAt) {
                if case .exit(let code) = action {
                    display.show(ClusterTable(rows: launcher.rows))
                    return dataWatch.exitCode ?? code
                }
                if let answer = perform(action) { queue.append(answer) }
            }
        }
        display.show(ClusterTable(rows: launcher.rows))
        page?.show(launcher.servers)
        return nil
    }

    private mutating func perform(_ action: LauncherAction) -> LauncherEvent? {
        switch action {
        case .spawn(let id):
            for line in dataWatch.prepare(server(id), &plan) { display.announce(line) }
            return dataWatch.exitCode == nil ? spawn(server(id)) : .spawnFailed(id, reason: "its data is gone")
        case .writeProcessID(let id, let pid):
            writeProcessID(pid, of: server(id))
        case .removeProcessID(let id):
            try? FileSystem.remove(server(id).pidFile)
        case .terminate(let pid):
            ProcessSignal.terminate.send(to: pid)
        case .kill(let pid):
            ProcessSignal.kill.send(to: pid)
        case .pause(let pid):
            ProcessSignal.pause.send(to: pid)
        case .resume(let pid):
            ProcessSignal.resume.send(to: pid)
        case .changeMembership(let step, let id):
            ServerReplacement(server: server(id), plan: plan).perform(step) { [source] in
                source.yield(.event(.membershipChanged(step, id, failure: $0)))
            }
        case .setDataAside(let id):
            setDataAside(id)
        case .schedule(let timer, let delay):
            schedule(.event(.timerFired(timer)), after: delay)
        case .announce(let announcement):
            if case .leader = announcement, !directory.isFounded { recordFounding() }
            display.announce(announcement)
            page?.announce(announcement)
        case .exit:
            preconditionFailure("the caller handles exit")
        }
        return nil
    }

    /// Records that the cluster has a leader. From now on, an empty server directory means lost data.
    private mutating func recordFounding() {
        plan.isNewCluster = false
        do throws(CommandFailure) { try directory.recordFounding() } catch {
            display.announce(.error(error.message))
        }
    }

    /// If this fails, the server is added again with its old data, which is safe.
    private mutating func setDataAside(_ id: NodeID) {
        let contact = plan.servers.first { $0.id != id }?.clientPort
        for index in plan.servers.indices where plan.servers[index].id == id { plan.servers[index].joins = contact }
        do throws(CommandFailure) { try ServerReplacement(server: server(id), plan: plan).setDataAside() } catch {
            _ = perform(.announce(.error(error.message)))
        }
    }

    private func server(_ id: NodeID) -> ServerPlan {
        guard let server = plan.servers.first(where: { $0.id == id }) else {
            preconditionFailure("server \(id) is not in the plan")
        }
        return server
    }

    private func schedule(_ occurrence: Occurrence, after delay: Duration) {
        DispatchQueue.global().asyncAfter(deadline: .now() + delay.dispatchInterval) { [source] in
            source.yield(occurrence)
        }
    }

    // MARK: Faults from the page

    /// Injects the faults that are due, and answers the requests whose faults are in effect.
    private mutating func injectFaults() -> ExitCode? {
        while !faults.isEmpty, let step = faults.next(facts, at: ContinuousClock.now - startedAt) {
            switch step {
            case .answer(let answer, let failure): answer(failure)
            case .inject(let fault, let servers):
                for event in inject(fault, servers: servers) { if let code = handle(event) { return code } }
            }
        }
        // No event announces that a process has paused.
        if !faults.isEmpty, !exchange(&isLookAtFaultsDue, with: true) { schedule(.faultsDue, after: .milliseconds(5)) }
        return nil
    }

    private mutating func lookedAtFaults() -> [LauncherEvent] {
        isLookAtFaultsDue = false
        return []
    }

    private var facts: FaultQueue.Facts {
        FaultQueue.Facts(
            servers: launcher.servers,
            leader: page?.leader(among: launcher.servers),
            stopped: Set(children.filter(\.value.isPaused).keys),
            isDisconnecting: page?.proxy?.isDisconnecting == true,
            isReplacing: launcher.isReplacing,
            replacementFailure: launcher.replacementFailure
        )
    }

    private mutating func inject(_ fault: PageFault, servers: [NodeID]) -> [LauncherEvent] {
        if case .fault(.replace) = fault { return [.replacementRequested(servers[0])] }
        var events: [LauncherEvent] = []
        for effect in page?.inject(fault, servers: servers) ?? [] {
            switch effect {
            case .process(let fault, let id):
                if fault != .start { faultCounts[id, default: 0] += 1 }
                events.append(.fault(fault, id))
            case .timedPause(let id, let duration) where children[id] != nil:
                faultCounts[id, default: 0] += 1
                schedule(.pauseOver(id, number: faultCounts[id, default: 0]), after: duration)
                events.append(.fault(.pause, id))
            case .timedPause, .links, .disconnect: break
            }
        }
        return events
    }

    // MARK: Children

    private mutating func spawn(_ server: ServerPlan) -> LauncherEvent {
        if let log = try? FileStatus(of: server.logFile), log.sizeBytes > Self.longestLogBytes {
            try? FileSystem.rename(server.logFile, to: "\(server.logFile).old")
        }
        do throws(CommandFailure) {
            let child = try start(server)
            children[server.id] = child
            follow(child, id: server.id)
            return .spawned(server.id, pid: child.pid)
        } catch {
            return .spawnFailed(server.id, reason: error.message)
        }
    }

    /// Starts the installed program. If that fails after an upgrade, starts the launcher's own version.
    private mutating func start(_ server: ServerPlan) throws(CommandFailure) -> ChildProcess {
        func run(_ file: String) throws(CommandFailure) -> ChildProcess {
            try ChildProcess.start(
                file,
                arguments: plan.arguments(for: server),
                logFile: server.logFile,
                ending: .byItself(ignoresHangup: ignoresHangup)
            )
        }
        let file = program.current
        let isReplaced = program.isReplaced
        do throws(CommandFailure) {
            if isReplaced, let file, file == rejecting, ProgramFile.running != nil {
                throw CommandFailure(code: .usage, message: "\(program.path) does not accept its arguments or the data")
            }
            let child = try run(program.path)
            if isReplaced {
                upgraded[server.id] = file
                display.announce(
                    .notice(
                        "server \(server.id.rawValue) runs \(program.path), which was replaced since the launcher started"
                    )
                )
            }
            return child
        } catch {
            guard isReplaced, let running = ProgramFile.running else { throw error }
            let child = try run(running)
            display.announce(.notice("server \(server.id.rawValue) runs the launcher's own version: \(error.message)"))
            return child
        }
    }

    /// A pid file that cannot be written is reported, but does not stop the cluster.
    private func writeProcessID(_ pid: Int32, of server: ServerPlan) {
        do throws(CommandFailure) {
            try replaceFile(
                directory: server.directory,
                name: "pid",
                temporaryName: "pid.new",
                content: Array("\(pid)\n".utf8),
                durably: false
            )
        } catch {
            display.announce(.error(error.message))
        }
    }

    /// Reads the child's output on its own thread until it closes, then waits for the child to exit.
    ///
    /// The child stays a zombie, so that its pid is not reused before the loop has handled its exit.
    private func follow(_ child: ChildProcess, id: NodeID) {
        let source = source
        let page = page?.server
        DispatchQueue(label: "conclave.child-\(id.rawValue)").async {
            child.readLines(longestLineBytes: Self.longestLineBytes) { line in
                if let report = ServerReport(jsonLine: line) {
                    page?.add(report)
                } else {
                    source.yield(.event(.wrote(id, line: line)))
                }
            }
            CurrentProcess.awaitEnd(ofChild: child.pid)
            source.yield(.childEnded(id))
        }
    }

    private mutating func reap(_ id: NodeID) -> LauncherEvent {
        guard let exit = children.removeValue(forKey: id)?.reap(waits: true) else {
            preconditionFailure("server \(id) ended without having been started")
        }
        // The dynamic loader exits with 127 if a library is missing.
        let cannotRun = exit.isPermanent || exit == .code(127)
        guard let file = upgraded.removeValue(forKey: id), cannotRun, ProgramFile.running != nil else {
            return .exited(id, exit)
        }
        rejecting = file
        return .exited(id, exit, hasOtherVersion: true)
    }

    // MARK: Signals

    private static func watchSignals(
        _ source: AsyncStream<Occurrence>.Continuation,
        ignoresHangup: Bool
    ) -> [any DispatchSourceSignal] {
        let signals: [ProcessSignal] = ignoresHangup ? [.interrupt, .terminate] : [.interrupt, .terminate, .hangUp]
        return signals.map { signal in
            signal.ignore()
            let watch = DispatchSource.makeSignalSource(signal: signal.rawValue, queue: .global())
            watch.setEventHandler { source.yield(.event(.stopRequested)) }
            watch.activate()
            return watch
        }
    }
}

extension Duration {
    /// In whole microseconds.
    fileprivate var dispatchInterval: DispatchTimeInterval {
        .microseconds(Int(components.seconds) * 1_000_000 + Int(components.attoseconds / 1_000_000_000_000))
    }
}
