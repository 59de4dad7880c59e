// `import ConclaveHarness` is enough for a server's side and for the test's side.

@_exported public import ConclaveRaft
