// The types of other modules that this module's API uses, so that `import ConclaveRaft` is enough.

@_exported public import Conclave
@_exported public import enum ConclaveNet.LinkEncryption
@_exported public import struct ConclaveNet.HostAddress
@_exported public import struct ConclaveNet.Secret
@_exported public import struct RaftCore.LogIndex
@_exported public import struct RaftCore.NodeID
@_exported public import enum RaftCore.RaftRole
@_exported public import struct RaftCore.Term
