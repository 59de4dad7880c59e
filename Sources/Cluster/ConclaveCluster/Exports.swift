// `import ConclaveCluster` is enough for actors, references that travel, and the types that this module's API uses.

@_exported public import ConclaveCoding
@_exported public import ConclaveRaft
@_exported public import ConclaveRemote
