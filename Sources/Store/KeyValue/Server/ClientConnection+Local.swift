import Conclave
import Synchronization

// Commands that the server answers without the cluster, and what a connection records for them.

extension ClientConnection {
    mutating func perform(_ command: Command.Local) -> RESPReply {
        switch command {
        case .listClients(let filter): return listClients(filter)
        case .killClients(let filter): return .count(killClients(filter))
        case .killClient(let address):
            guard killClients(ClientFilter(address: address)) > 0 else { return .error("ERR", "No such client") }
        case .unblockClient(let id, let withError):
            guard let waiter = service.clientInfo([id]).first?.waiter else { return .integer(0) }
            waiter.send(.end(withError: withError))
            return .integer(1)
        case .setReplyMode(let mode): setReplyMode(mode)
        case .reset:
            service.hub.reset(state.id)
            setReplyMode(.on)
            return .simple("RESET")
        case .getSettings(let patterns): return service.settings.matching(patterns)
        case .setSettings(let words):
            do { try service.changeSettings(words) } catch { return .failure(error) }
        case .resetStatistics:
            service.statistics.reset()
            service.information.store.resetExpiredCount()
        case .slowCommands(let count): return service.slowLog.withLock { $0 }.latest(count)
        case .countSlowCommands: return .count(service.slowLog.withLock { $0.count })
        case .resetSlowLog: service.slowLog.withLock { $0.removeAll() }
        case .channels(let pattern):
            let glob = Glob(pattern: pattern ?? Bytes(text: "*"))
            return .array(service.hub.read { Array($0.channels.clients.keys) }.filter(glob.matches).map { .bulk($0) })
        case .countSubscribers(let channels):
            let clients = service.hub.read { $0.channels.clients }
            return .array(channels.flatMap { [RESPReply.bulk($0), .count(clients[$0]?.count ?? 0)] })
        case .countPatterns: return .count(service.hub.read { $0.patterns.clients.count })
        case .role: return service.information.role
        case .time:
            let (seconds, microseconds) = service.information.timeOfDay
            return .array([.bulk(text: "\(seconds)"), .bulk(text: "\(microseconds)")])
        }
        return .ok
    }

    private mutating func setReplyMode(_ mode: Command.ReplyMode) {
        if mode != .skip || replyMode != .off { replyMode = mode }
        replies.isMuted = replyMode != .on
    }

    // MARK: Clients

    private mutating func findClients(_ filter: ClientFilter, at now: Uptime) -> [ClientInfo] {
        shareInfo()
        return service.clientInfo(filter.ids).filter { filter.matches($0, caller: state.id, at: now) }
    }

    private mutating func listClients(_ filter: ClientFilter) -> RESPReply {
        let now = Uptime.now
        var text = Bytes()
        for client in findClients(filter, at: now).sorted(by: { $0.id < $1.id }) {
            text += client.line(at: now, backlog: service.hub.read { $0.backlog(of: client.id) }).utf8
        }
        return .verbatim(format: "txt", text: text)
    }

    /// A client that kills itself still gets the reply.
    private mutating func killClients(_ filter: ClientFilter) -> Int {
        let found = findClients(filter, at: .now)
        for client in found {
            if client.id != state.id { service.disconnect(client.id) } else if let io { ignoreInput(io) }
        }
        return found.count
    }

    /// Makes this connection's state visible to CLIENT LIST.
    private mutating func shareInfo() {
        activity.lastCommand = state.meter.runs.last?.id
        activity.version = pushVersion
        activity.queuedCount = state.transaction.queuedCount
        activity.queuedBytes = state.transaction.sizeBytes
        activity.watchedCount = state.transaction.watchedCount
        activity.subscriptions = state.subscriptions
        client.info.withLock { [activity, labels = state.labels] in
            $0.activity = activity
            $0.labels = labels
        }
    }

    // MARK: Timing

    /// Starts a command, or the first command of a group.
    mutating func beginCommands() {
        activity.lastCommandAt = .now
        state.meter.startParsed()
        pushVersion = state.version
        replies.isMuted = replyMode != .on
        if replyMode == .skip { replyMode = .on }
    }

    /// Records the commands since `beginCommands`. The slow log gets only the first command of a group.
    mutating func endCommands() {
        guard let request = state.meter.first else { return }
        let microseconds = Uptime.now.microseconds(since: activity.lastCommandAt)
        service.statistics.record(state.meter, microseconds: microseconds)
        if service.isSlow(microseconds: microseconds) {
            service.logSlow(request, microseconds: microseconds, of: state)
        }
        activity.commandCount += state.meter.count
        shareInfo()
        state.meter.endGroup()
    }
}
