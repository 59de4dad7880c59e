// Starts three servers, kills one, and shows how the others continue. Server.swift has the code that uses the cluster.

import ConclaveCluster
import ConclaveDemoSupport
import Foundation

@main
struct ClusterDemo {
    let demo: Demo
    let plan: Plan
    var servers: [ServerProcess]
    /// The latest answer of the counter.
    var count = Counter.Count(server: 0, token: 0)

    static func main() async {
        let demo = Demo(
            "cluster",
            about: """
                Cluster: three processes share a singleton counter and a chat over a group. The demo kills the
                process that runs the counter. The other two agree on a new place for it, and continue to chat.
                """,
            hidden: ["server": 0]
        )
        do {
            if let id = demo.numbers["server"], id > 0 { return try await Server.run(NodeID(UInt64(id))) }
            var cluster = try Self(demo)
            try cluster.run()
        } catch {
            show("demo-cluster failed: \(error)")
            exit(1)
        }
    }

    init(_ demo: Demo) throws {
        self.demo = demo
        demo.part("Three processes found a cluster")
        servers = try (1...3).map { try ServerProcess(NodeID($0)) }
        let ports = try servers.map { ($0.id.rawValue, try $0.process.receive(UInt16.self)) }
        let directory = FileManager.default.temporaryDirectory.appending(path: "demo-cluster-\(UUID())")
        plan = Plan(ports: Dictionary(uniqueKeysWithValues: ports), directory: directory)
        for (server, (_, port)) in zip(servers, ports) {
            try server.process.send(plan)
            print("   \(server.id) has the pid \(server.process.pid) and the port \(port)")
        }
        print("   their logs are in \(directory.path)")
    }

    mutating func run() throws {
        demo.part("Each server increments the singleton counter")
        for server in servers { try increment(through: server) }
        try chat("Hello")

        let old = count
        let victim = servers.remove(at: Int(old.server) - 1)
        demo.part("kill -9 \(victim.process.pid): \(victim.id), which runs the counter, crashes")
        try servers[0].order(.showLog)
        victim.process.crash()
        let killedAt = ContinuousClock.now
        plan.removeDirectory(of: victim.id)
        try increment(through: servers[0])
        let time = (ContinuousClock.now - killedAt).text
        demo.expect(count.server != old.server, "the counter moved to \(NodeID(count.server)) within \(time)")
        demo.expect(
            count.token > old.token,
            "its token rose from \(old.token) to \(count.token). Its state did not move"
        )
        try increment(through: servers[1])
        try chat("Who is still here?")

        demo.part("system.snapshot().cluster on \(servers[0].id)")
        try servers[0].order(.showStatus)
        demo.part("The other two stop")
        for server in servers { server.process.stop() }
        demo.expect(!FileManager.default.fileExists(atPath: plan.directory.path), "no process and no file is left")
    }

    mutating func increment(through server: ServerProcess) throws {
        count = try server.order(.increment(knownToken: count.token), answer: Counter.Count.self)
        print("   \(server.id) gets \(count.value) from the counter on \(NodeID(count.server)), token \(count.token)")
    }

    func chat(_ text: String) throws {
        demo.part("\(servers[0].id) says \"\(text)\" to the group")
        let heard = try servers[0].order(.say(text, listeners: servers.count), answer: Set<UInt64>.self)
        demo.expect(heard == Set(servers.map(\.id.rawValue)), "all \(servers.count) running servers heard it")
    }
}
