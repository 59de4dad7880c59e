// What `dump`, a debugger or a failed test sees of the runtime. The default `Mirror` would read stored properties
// without the locks that guard them.

/// An internal class whose state other threads change. Public values that refer to one are safe to reflect.
@usableFromInline
protocol Unreflected: AnyObject, CustomReflectable {}

extension Unreflected {
    /// `dump` would otherwise show the stored properties of a superclass.
    @usableFromInline var customMirror: Mirror { Mirror(self, children: [:], ancestorRepresentation: .suppressed) }
}

extension ActorCell: Unreflected {}
extension BehaviorFactory: Unreflected {}
extension TimerEntry: Unreflected {}
extension TimerService: Unreflected {}
extension Watch: Unreflected {}
extension MessageWork: Unreflected {}

extension CapacityTicket: CustomReflectable {
    @usableFromInline package var customMirror: Mirror { Mirror(self, children: [:]) }
}

extension DispatchScheduler: CustomReflectable {
    package var customMirror: Mirror { Mirror(self, children: [:]) }
}

extension ActorRef: CustomReflectable {
    /// Shows the path.
    public var customMirror: Mirror { Mirror(self, children: ["path": path]) }
}

extension Reply: CustomReflectable {
    /// Shows whether the asker still waits.
    public var customMirror: Mirror { Mirror(self, children: ["isAwaited": isAwaited]) }
}

extension ActorSystem: CustomReflectable {
    /// Shows the name.
    public var customMirror: Mirror { Mirror(self, children: ["name": name]) }
}

extension Registry: CustomReflectable {
    /// Shows the names.
    public var customMirror: Mirror { Mirror(self, children: ["names": names]) }
}

extension Group: CustomReflectable {
    /// Shows the number of members.
    public var customMirror: Mirror { Mirror(self, children: ["count": count]) }
}

extension Topic: CustomReflectable {
    /// Shows the number of subscribers.
    public var customMirror: Mirror { Mirror(self, children: ["subscriberCount": subscriberCount]) }
}

extension TopicEvents: CustomReflectable {
    /// Shows the number of dropped events.
    public var customMirror: Mirror { Mirror(self, children: ["droppedCount": droppedCount]) }
}

extension Exit: CustomStringConvertible, CustomReflectable {
    /// The path and the reason.
    public var description: String { "\(path) ended: \(reason)" }
    /// Shows the path and the reason.
    public var customMirror: Mirror { Mirror(self, children: ["path": path, "reason": reason]) }
}

extension ActorInfo: CustomStringConvertible, CustomReflectable {
    /// The path.
    public var description: String { path }
    /// Shows the path.
    public var customMirror: Mirror { Mirror(self, children: ["path": path]) }
}
