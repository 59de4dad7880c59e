// The types of other modules that this module's API uses, so that `import ConclaveInspector` is enough.

@_exported public import ConclaveCluster
@_exported public import struct ConclaveNet.SocketAddress
