package import ConclaveRaftLog
import RaftCore

extension RaftNodeOptions {
    /// The settings of the node's server, apart from those that depend on its storage and its transport.
    package var server: RaftServerConfiguration {
        let clusterID = internals.clusterID ?? ClusterID(name: cluster)
        let founders = members.isEmpty ? .unknown : Configuration(voters: members.sorted())
        var configuration = RaftServerConfiguration(id: id, cluster: clusterID, founders: founders)
        configuration.options = consensus
        configuration.isNewCluster = isNewCluster
        configuration.runsAlone = internals.runsAlone
        configuration.adoptedTerm = adoptedTerm
        configuration.hasStandby = internals.hasStandby
        configuration.hooks = internals.probe.map { ServerHooks(probe: $0) }
        return configuration
    }
}

extension ClusterID {
    /// 128-bit FNV-1a of the UTF-8 bytes. Stable across processes and builds.
    package init(name: String) {
        let prime = UInt128(1) << 88 + 0x13B
        var hash = UInt128(0x6C62_272E_07BB_0142) << 64 | UInt128(0x62B8_2175_6295_C58D)
        for byte in name.utf8 { hash = (hash ^ UInt128(byte)) &* prime }
        self.init(hash)
    }
}
