// What `dump`, a debugger or a failed test sees. The default `Mirror` would read state that other threads change.

extension ActorCluster: CustomReflectable {
    /// Shows no state.
    public var customMirror: Mirror { Mirror(self, children: [:]) }
}

extension DurableDirectory: CustomReflectable {
    /// Shows no state.
    public var customMirror: Mirror { Mirror(self, children: [:]) }
}
