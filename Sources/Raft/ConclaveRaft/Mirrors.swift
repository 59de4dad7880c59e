// What `dump`, a debugger or a failed test sees. The default `Mirror` would read state that other threads change.

extension RaftNode: CustomReflectable {
    /// Shows no state.
    public var customMirror: Mirror { Mirror(self, children: [:]) }
}

extension RaftClient: CustomReflectable {
    /// Shows no state.
    public var customMirror: Mirror { Mirror(self, children: [:]) }
}

extension RaftNetwork: CustomReflectable {
    /// Shows no state.
    public var customMirror: Mirror { Mirror(self, children: [:]) }
}

extension RaftStorage: CustomReflectable {
    /// Shows no state.
    public var customMirror: Mirror { Mirror(self, children: [:]) }
}

extension RaftTransport: CustomReflectable {
    /// Shows no state.
    public var customMirror: Mirror { Mirror(self, children: [:]) }
}
