// One server with work for its operator, which `--data` starts. "When something goes wrong" has the recipes.

import ConclaveCluster
import ConclaveDemoSupport
import ConclaveInspector
import Foundation

/// Only the shop's previous build had coupons.
struct Coupon: DurableBehavior {
    static let kind = "coupon"
    enum Message: Codable { case issue(percent: Int, Reply<Done>) }
    var percent = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
        guard case .issue(let percent, let reply) = message else { return }
        self.percent = percent
        reply()
    }
}

/// The payment service never answers for the orders 17 and 18.
struct TroubledShop: Partners {
    private struct Failure: Error, CustomStringConvertible { let description: String }

    private static let patience = Duration.seconds(600)

    func charge(_ cents: Int, order: String, key: String) throws -> Done {
        let failure = JobRetry("the payment service does not answer", after: .seconds(86_400))
        guard !["17", "18"].contains(order) else { throw failure }
        return Done()
    }

    func ship(order: String, key: String) -> Done { Done() }

    func refund(key: String) -> Done { Done() }

    /// Runs until the process is ended.
    static func run(_ demo: Demo, directory: String) async throws {
        var options = ActorClusterOptions(directory: directory)
        options.name = demo.texts["name"] ?? "shop"
        options.restoreFrom = demo.texts["restore"]
        options.lease = .seconds(1)
        if options.restoreFrom == nil, !FileManager.default.fileExists(atPath: directory) {
            try await runPreviousBuild(options)
        }
        let cluster = try await ActorCluster(options, in: ActorSystem("shop", workers: 2))
        try await cluster.requireCompatibleTypes([Order.self, Stock.self, Customer.self])
        try openShop(on: cluster, Self())
        _ = try cluster.host(Customer.self)
        try cluster.run(Greeting.self) { _, _ in Done() }
        _ = try await OrderLists(on: cluster).byStep.count(timeout: patience)
        guard let port = UInt16(demo.texts["port"] ?? "7080") else { throw Failure(description: "--port is no port") }
        let password = try InspectorPassword(usualPath: "shop-password")
        let inspector = try Inspector.start(
            on: .loopback(port: port),
            in: cluster.system,
            cluster: cluster,
            password: password.read(),
            allowsChanges: true
        )
        demo.part("The shop is open, with its inspector at \(inspector.url)")
        print("   " + password.advice)
        fflush(nil)
        _ = try await cluster.terminated()
    }

    /// Leaves two stuck orders, one with a typing error, a paused job, and coupons.
    private static func runPreviousBuild(_ options: ActorClusterOptions) async throws {
        let system = ActorSystem("previous", workers: 2, failureOutput: .none)
        let cluster = try await ActorCluster(options, in: system)
        try openShop(on: cluster, Self())
        try cluster.run(Greeting.self, options: JobOptions(attempts: 1, pausesAfterLastAttempt: true)) { _, _ in
            throw Failure(description: "the mail server is down")
        }
        for name in ["spring", "summer", "autumn"] {
            _ = try await cluster.host(Coupon.self).ask(name, timeout: patience) { .issue(percent: 10, $0) }
        }
        _ = try await cluster.host(Customer.self).ask("ann", timeout: patience) { .registerAndGreet($0) }
        for number in 1...20 {
            let key = "\(number)"
            let item = number == 17 ? "lmap" : Plan.items[number % Plan.items.count]
            _ = try await cluster.host(Order.self).ask(key, timeout: patience) { .place(item: item, cents: 500, $0) }
            let step: Order.Step = [17, 18].contains(number) ? .charging : .shipped
            _ = try await cluster.wait(for: Order.self, key: key, timeout: patience) { $0.step == step }
        }
        await cluster.stop()
        await system.shutdown()
    }
}
