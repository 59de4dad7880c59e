// What `dump`, a debugger or a failed test sees. The default `Mirror` would read state that other threads change.

extension Simulation: CustomReflectable {
    /// Shows no state.
    public var customMirror: Mirror { Mirror(self, children: [:]) }
}

extension SimulatedClient: CustomReflectable {
    /// Shows no state.
    public var customMirror: Mirror { Mirror(self, children: [:]) }
}

extension SimulatedMachine: CustomReflectable {
    /// Shows no state.
    public var customMirror: Mirror { Mirror(self, children: [:]) }
}
