@testable import ConclaveCluster

extension ActorClusterOptions {
    func with(inboxLimit: Int) -> Self {
        var options = self
        options.durable.inboxLimit = inboxLimit
        return options
    }
}
