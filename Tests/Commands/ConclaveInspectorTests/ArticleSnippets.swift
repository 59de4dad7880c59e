// Examples of Sources/Manual/Durable/Inspecting.md

import ConclaveInspector

/// Never called, because its port may be in use.
private func example(_ system: ActorSystem, _ cluster: ActorCluster, _ password: Secret) throws -> String {
    let inspector = try Inspector.start(on: .loopback(port: 7080), in: system, cluster: cluster, password: password)
    return inspector.url
}
