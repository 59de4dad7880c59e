// See `Unreflected`.

extension AgentShared: Unreflected {}
extension BehaviorFactory: Unreflected {}
extension KeyedActors.Table: Unreflected {}

extension Channel: CustomReflectable {
    /// Shows the number of buffered values, and whether the channel is closed.
    public var customMirror: Mirror { Mirror(self, children: ["count": count, "isClosed": isClosed]) }
}

extension Probe: CustomReflectable {
    /// Shows the reference.
    public var customMirror: Mirror { Mirror(self, children: ["ref": ref]) }
}
