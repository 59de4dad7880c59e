// One server of an `ActorCluster`, for the scripts that measure or check such a cluster on real processes.
//
// It must also compile with the last release, because Scripts/scenarios/durable-upgrade builds it with that release.
// It reads one command from each line of its input, and answers with one line of JSON.
// Its log goes to standard error. The variable LOAD_WORKERS sets its number of workers, and LOAD_RETENTION the seconds
// for which it keeps request ids. If LOAD_MACHINE is set, it is a `RaftNode` with a state machine of its own instead.
// LOAD_ENCRYPTION sets the encryption of an `ActorCluster`.

import ConclaveCluster
import Foundation

@main struct ClusterLoad {
    let cluster: ActorCluster
    let directory: String
    let journal: Journal
    let bank: BankLoad
    let mail: MailLoad

    static func main() async throws {
        let arguments = try LoadArguments(of: "ClusterLoad")
        var options = arguments.options
        options.messageLimitBytes = 128 << 20
        if let seconds = ProcessInfo.processInfo.environment["LOAD_RETENTION"].flatMap({ Int($0) }) {
            options.requestIDRetention = .seconds(seconds)
        }
        if let mode = ProcessInfo.processInfo.environment["LOAD_ENCRYPTION"] { try encrypt(&options, mode) }
        let system = makeLoadSystem()
        if ProcessInfo.processInfo.environment["LOAD_MACHINE"] != nil {
            try await serveCommands(MachineLoad(arguments, in: system).run)
        } else {
            let journal = try Journal(arguments.directory + ".journal")
            let cluster = try await ActorCluster(options, in: system)
            let bank = BankLoad(cluster: cluster, journal: journal)
            let load = ClusterLoad(
                cluster: cluster,
                directory: arguments.directory,
                journal: journal,
                bank: bank,
                mail: MailLoad(cluster, journal)
            )
            try await serveCommands(load.run)
        }
        await system.shutdown()
    }

    private static func encrypt(_ options: inout ActorClusterOptions, _ mode: String) throws {
        if let encryption = LinkEncryption(rawValue: mode) { return options.encryption = encryption }
        throw Failure(description: "this build has no encryption '\(mode)'")
    }

    private func run(_ command: String, _ numbers: [Int]) async throws -> Figures {
        let remote = RemoteLoad(cluster: cluster)
        let durable = DurableLoad(cluster: cluster)
        switch (command, numbers.count) {
        case ("status", 0): return await status()
        case ("serve", 0): return try await remote.serve()
        case ("round-trips", 2): return try await remote.roundTrips(milliseconds: numbers[0], pairs: numbers[1])
        case ("one-way", 1): return try await remote.oneWay(milliseconds: numbers[0])
        case ("offer-counter", 0): try remote.offerCounter()
        case ("to-singleton", 2): return try await remote.toSingleton(milliseconds: numbers[0], words: numbers[1])
        case ("pings", 2): return try await remote.pings(milliseconds: numbers[0], besideBytes: numbers[1])
        case ("register", 1):
            return try await cluster.system.onWorkers { try await remote.register(milliseconds: numbers[0]) }
        case ("host", 0): return try await durable.host()
        case ("write", 4), ("write-with-ids", 4):
            return try await cluster.system.onWorkers {
                try await durable.write(
                    milliseconds: numbers[0],
                    callers: numbers[1],
                    keys: numbers[2],
                    sizeBytes: numbers[3],
                    usesIDs: command == "write-with-ids"
                )
            }
        case ("transfer", 3):
            return try await cluster.system.onWorkers {
                try await durable.transfer(milliseconds: numbers[0], callers: numbers[1], keys: numbers[2])
            }
        case ("fill", 3):
            return try await cluster.system.onWorkers {
                try await durable.fill(numbers[0]..<numbers[1], callers: numbers[2])
            }
        case ("pile-up", 1): return try await BacklogLoad(cluster: cluster).pileUp(count: numbers[0])
        case ("drain", 0): return try await BacklogLoad(cluster: cluster).drain()
        case ("time-writes", 1): return try await BacklogLoad(cluster: cluster).timeWrites { $0 == numbers[0] }
        case ("occupy-workers", 1): try BusyLoad.start(actors: numbers[0], in: cluster.system)
        case ("use-tokens", 0): try TokenLoad(cluster: cluster, journal: journal).start()
        case ("use-bank", 0): try bank.start()
        case ("use-bank-with-timers", 0): try bank.start(usesTimers: true)
        case ("ticks", 0): return try await bank.ticks()
        case ("receipts", 1): try await bank.receipts(through: numbers[0])
        case ("snapshot", 0): try await cluster.saveBackup(to: directory + ".backup", timeout: DurableLoad.timeout)
        case ("stop-bank", 0): await bank.stop()
        case ("audit", 0): return try await bank.audit()
        case ("offer-clerk", 0): try mail.offerClerk()
        case ("offer-idle", 0): try mail.offerIdleSingleton()
        case ("send-mail", 0): try mail.startSending()
        case ("send-backlog", 1): try await mail.sendToClerk(count: numbers[0])
        case ("ping-idle", 0): try await mail.startPings()
        case ("finish-mail", 0): return try await mail.finish()
        case ("mail-total", 0): return try await mail.total()
        case ("stop-server", 1): return try await mail.stop(way: numbers[0])
        default: throw Failure(description: "there is no command '\(command)' with \(numbers.count) numbers")
        }
        return [:]
    }

    private func status() async -> Figures {
        let status = cluster.status
        let encrypted = status.members.count(where: \.isEncrypted)
        return [
            "encrypted": Double(encrypted),
            "ready": Double(status.members.count { $0.isActive && $0.isConnected }),
            "leader": Double(status.leader?.rawValue ?? 0),
            "singleton": Double(status.singletons.first?.server?.rawValue ?? 0),
            "actors": Double(await cluster.system.snapshot(patience: .zero).actors.count),
        ]
    }
}
