// One server of an `ActorCluster`, for the scripts that measure or check jobs and watches on real processes.
//
// Its arguments and its protocol are those of ClusterLoad. It must also compile with the last release, because
// `Scripts/scenarios/job-hosts --upgrade` builds it with that release. The variable LOAD_PAYMENTS has the IPv4 address
// and the port of the payment service. LOAD_MEMORY_MIB sets the memory limit.

import ConclaveCluster
import Foundation

@main struct JobLoad {
    let cluster: ActorCluster
    let directory: String
    let rates: JobRates
    let shop: ShopLoad

    static func main() async throws {
        let arguments = try LoadArguments(of: "JobLoad")
        let environment = ProcessInfo.processInfo.environment
        signal(SIGPIPE, SIG_IGN)
        var options = arguments.options
        options.memoryLimitBytes = environment["LOAD_MEMORY_MIB"].flatMap { Int($0) }.map { $0 << 20 }
        let system = makeLoadSystem()
        let cluster = try await ActorCluster(options, in: system)
        let shop = ShopLoad(cluster, service: environment["LOAD_PAYMENTS"] ?? "")
        let load = JobLoad(cluster: cluster, directory: arguments.directory, rates: JobRates(cluster), shop: shop)
        try await serveCommands { @Sendable command, numbers in
            try await system.onWorkers { try await load.run(command, numbers) }
        }
        await system.shutdown()
    }

    private func run(_ command: String, _ numbers: [Int]) async throws -> Figures {
        if command.hasPrefix("fill-"), let thing = MemoryLoad.Thing(rawValue: String(command.dropFirst(5))) {
            return try await MemoryLoad(cluster: cluster).fill(with: thing)
        }
        if let figures = try await rates.search(command, numbers) { return figures }
        switch (command, numbers.count) {
        case ("host-fillers", 0): return try await MemoryLoad(cluster: cluster).host()
        case ("status", 0):
            let status = cluster.status
            return [
                "ready": Double(status.members.count { $0.isActive && $0.isConnected }),
                "leader": Double(status.leader?.rawValue ?? 0),
                "actors": Double(await cluster.system.snapshot(patience: .zero).actors.count),
            ]
        case ("host", 0): return try await rates.host()
        case ("write", 4):
            return try await rates.write(
                milliseconds: numbers[0],
                callers: numbers[1],
                keys: numbers[2],
                bytes: numbers[3]
            )
        case ("jobs", 2): return try await rates.jobs(milliseconds: numbers[0], callers: numbers[1])
        case ("slow-jobs", 1): return try await rates.slowJobs(numbers[0])
        case ("watch", 2): try await rates.watch(numbers[0]..<numbers[1])
        case ("unwatch", 0): return await rates.unwatch()
        case ("queue", 1): try await rates.queue(numbers[0])
        case ("release", 0): rates.release()
        case ("drain", 0): try await cluster.finishedAllWork()
        case ("snapshot", 0): try await cluster.saveBackup(to: directory + ".backup", timeout: .seconds(60))
        case ("use-shop", 0): try shop.start()
        case ("stop-shop", 0): await shop.stop()
        case ("audit", 0): return try await shop.audit()
        default: throw Failure(description: "there is no command '\(command)' with \(numbers.count) numbers")
        }
        return [:]
    }
}

extension ActorCluster {
    /// Waits until no job and no durable send is left. Polls, because the public API has no such event.
    func finishedAllWork() async throws {
        while try await durableActors.kinds().contains(where: {
            $0.waitingMessages > 0 || $0.name.hasPrefix("conclave.job/") && $0.actorCount > 0
        }) {
            try await Task.sleep(for: .milliseconds(50))
        }
    }
}
