// The tables have sorted sets as properties, so each reader of a table needs their members.

@_exported public import ConclaveCollections
