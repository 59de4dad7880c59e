// The launcher's events and decisions use the harness's types, such as `ChildExit`.

@_exported public import ConclaveHarness
