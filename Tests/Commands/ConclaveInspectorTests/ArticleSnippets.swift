// Examples of Sources/Manual/Durable/Inspecting.md

import ConclaveInspector

/// Never called, because its port may be in use.
private func example(_ system: ActorSystem, _ cluster: ActorCluster) throws -> String {
    let inspector = try Inspector.start(on: .loopback(port: 7080), in: system, cluster: cluster)
    return inspector.url
}
