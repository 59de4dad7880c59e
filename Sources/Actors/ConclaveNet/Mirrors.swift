// What `dump`, a debugger or a failed test sees. The default `Mirror` would read state that other threads change.

extension Connection: CustomReflectable {
    /// Shows no state.
    public var customMirror: Mirror { Mirror(self, children: [:]) }
}

extension Listener: CustomReflectable {
    /// Shows no state.
    public var customMirror: Mirror { Mirror(self, children: [:]) }
}
