// `import ConclaveDistributed` is enough for distributed actors and their cluster.

@_exported public import ConclaveCluster
@_exported public import Distributed
