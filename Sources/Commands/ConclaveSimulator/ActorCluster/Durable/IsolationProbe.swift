import ConclaveCluster
import ConclaveSimulation

/// Floods a hung key through one server, and requires that another key and another kind still answer there.
///
/// Only a healthy cluster must answer in time, so this runs after a repair.
struct IsolationProbe {
    private static let hungKey = "hung"
    private static let healthyKey = "healthy"

    let program: DurableProgram
    let hangs: HungKeys
    let limits: SmallLimits

    func run() async throws {
        hangs.hang(Self.hungKey, kind: Service.kind, for: .seconds(2))
        defer { hangs.hang(Self.hungKey, kind: Service.kind, for: .zero) }
        let refusalCount = await flood()
        do {
            _ = try await program.services.ask(Self.healthyKey, timeout: .milliseconds(700)) { .ping($0) }
            _ = try await program.accounts.ask(Self.healthyKey, timeout: .milliseconds(700)) { .read($0) }
        } catch {
            throw Unsettled(description: "\(program.process) does not answer while another key hangs: \(error)")
        }
        try Unsettled.unless(refusalCount > 0, "\(program.process) lets any number of asks wait for a hung key")
    }

    /// Asks and sends more than the server has capacity for. Returns how many asks were refused.
    private func flood() async -> Int {
        let excess = limits.router + limits.router / 4
        for _ in 0..<excess { program.services.send(.ping(nil), to: Self.hungKey) }
        return await withTaskGroup(of: Bool.self) { [services = program.services] group in
            for _ in 0..<excess {
                group.addTask {
                    do { _ = try await services.ask(Self.hungKey, timeout: .milliseconds(200)) { .ping($0) } } catch {
                        return (error as? ClusterError)?.reason == .limit
                    }
                    return false
                }
            }
            var count = 0
            for await isRefused in group where isRefused { count += 1 }
            return count
        }
    }
}
