import Conclave
import ConclaveHTTP
import ConclaveRaft

/// Collects the servers' reports for all viewers and scrapes. Without either, it has no timer and asks for nothing.
struct PageHub: Behavior {
    typealias Client = HTTPConnection.Client

    enum Message: Sendable {
        case view(Client, mayInjectFaults: Bool)
        case viewerLeft(Int)
        case scrape(Client)
        case scrapeTimedOut(Int)
        case probe(Client)
        case readiness(Bool)
        case inject(FaultRequest, answer: @Sendable (_ failure: String?) -> Void)
        case report(ServerReport)
        case change(PageFrame.Change)
        case ask
        case publish
    }

    /// The limit for viewers and for scrapes.
    private static let maximumClients = PageServer.connectionsOfAKind
    private static let scrapeTimeout = Duration.seconds(2)
    /// How long a frame waits for reports. Late reports go into the next frame.
    private static let reportTimeout = Duration.milliseconds(50)
    private static let busyInterval = Duration.milliseconds(200)
    private static let idleInterval = Duration.seconds(1)
    private static let framesUntilIdle = 10

    private let request: @Sendable (PageServer.Request, PageServer) -> Void
    private var frame = PageFrame()
    private var viewers: [Int: Client] = [:]
    private var scrapes: [Int: (client: Client, reports: [Int: ServerReport])] = [:]
    /// They share the check of readiness that is in progress.
    private var probes: [Client] = []
    private var lastNumber = 0
    private var progress: [Int: [UInt64]] = [:]
    private var quietFrames = 0
    /// Set while there are viewers.
    private var timer: ActorTimer?

    init(request: @escaping @Sendable (PageServer.Request, PageServer) -> Void) { self.request = request }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .view(let client, let mayInjectFaults): addViewer(client, mayInjectFaults: mayInjectFaults, context)
        case .viewerLeft(let number): removeViewer(number, context)
        case .scrape(let client):
            guard scrapes.count < Self.maximumClients else { return client.send(.respond(HTTPRefusal.busy.response)) }
            lastNumber += 1
            scrapes[lastNumber] = (client, [:])
            context.after(Self.scrapeTimeout, send: .scrapeTimedOut(lastNumber))
            askForReports(context)
        case .scrapeTimedOut(let number): finishScrape(number)
        case .probe(let client):
            if probes.isEmpty { request(.readiness, PageServer(hub: context.myself)) }
            probes.append(client)
            // The oldest one has probably been displaced already.
            if probes.count > PageServer.maximumConnections { probes.removeFirst().send(.respond(.notReady)) }
        case .readiness(let isReady):
            for client in probes { client.send(.respond(isReady ? .ok : .notReady)) }
            probes = []
        case .inject(let faults, let answer): request(.faults(faults, answer: answer), PageServer(hub: context.myself))
        case .report(let report): take(report, context)
        case .change(let change):
            frame.apply(change, at: wallTime)
            if viewers.isEmpty { frame.removeEvents() } else { hurry(context) }
        case .ask:
            askForReports(context)
            schedule(.publish, after: Self.reportTimeout, context)
        case .publish: publish(context)
        }
    }

    private func askForReports(_ context: borrowing Context<Message>) {
        request(.reports(isTracing: !viewers.isEmpty), PageServer(hub: context.myself))
    }

    private mutating func take(_ report: ServerReport, _ context: borrowing Context<Message>) {
        let id = Int(clamping: report.raft.id)
        let running = frame.processes.filter { $0.value == .running }.keys
        for number in scrapes.keys {
            scrapes[number]?.reports[id] = report
            if running.allSatisfy({ scrapes[number]?.reports[$0] != nil }) { finishScrape(number) }
        }
        guard !viewers.isEmpty else { return }
        frame.add(report)
        if progress.updateValue(report.progress, forKey: id) != report.progress { hurry(context) }
    }

    private mutating func finishScrape(_ number: Int) {
        guard let (client, reports) = scrapes.removeValue(forKey: number) else { return }
        let text = Metrics(servers: frame.processes.keys.sorted(), reports: reports).text
        client.send(.respond(HTTPResponse(metrics: text)))
    }

    // MARK: Viewers

    private mutating func addViewer(_ client: Client, mayInjectFaults: Bool, _ context: borrowing Context<Message>) {
        guard viewers.count < Self.maximumClients else { return client.send(.respond(HTTPRefusal.busy.response)) }
        lastNumber += 1
        viewers[lastNumber] = client
        context.monitor(client) { [lastNumber] _ in .viewerLeft(lastNumber) }
        let hello = "retry: 2000\nevent: hello\ndata: {\"mayInjectFaults\":\(mayInjectFaults)}\n\n"
        client.send(.frame(HTTPResponse.eventStream.dated.bytes + Array(hello.utf8)))
        hurry(context)
    }

    private mutating func removeViewer(_ number: Int, _ context: borrowing Context<Message>) {
        viewers[number] = nil
        guard viewers.isEmpty else { return }
        if let timer = timer.take() { context.cancel(timer) }
        frame.removeEvents()
        // This request ends the servers' traces.
        askForReports(context)
        if frame.isWriting { context.myself.send(.inject(FaultRequest(faults: [.steadyWrites(false)])) { _ in }) }
    }

    private mutating func publish(_ context: borrowing Context<Message>) {
        frame.time = wallTime
        let bytes = Array("data: \(json(frame))\n\n".utf8)
        frame.removeEvents()
        for viewer in viewers.values { viewer.send(.frame(bytes)) }
        quietFrames += 1
        schedule(.ask, after: (isIdle ? Self.idleInterval : Self.busyInterval) - Self.reportTimeout, context)
    }

    private var isIdle: Bool { quietFrames >= Self.framesUntilIdle }

    /// Switches to the short interval, because something has changed.
    private mutating func hurry(_ context: borrowing Context<Message>) {
        if isIdle || timer == nil { schedule(.ask, after: .zero, context) }
        quietFrames = 0
    }

    private mutating func schedule(_ message: Message, after delay: Duration, _ context: borrowing Context<Message>) {
        if let timer { context.cancel(timer) }
        timer = viewers.isEmpty ? nil : context.after(delay, send: message)
    }
}
