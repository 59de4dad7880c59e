/// An optional observer of every actor and message, for traces and metrics, that costs nothing when absent.
///
/// ```swift
/// struct ActorMetrics: ActorInstrument {
///     func messageSent(to actor: ActorInfo, from sender: ActorInfo?) -> UInt64 {
///         DispatchTime.now().uptimeNanoseconds
///     }
///     func handlerBegins(in actor: ActorInfo, mark: UInt64?) {
///         guard let mark else { return }
///         Metrics.Timer(label: "actor_mailbox_wait", dimensions: [("behavior", actor.behaviorName)])
///             .recordNanoseconds(DispatchTime.now().uptimeNanoseconds - mark)
///     }
///     func handlerEnded(in actor: ActorInfo, error: (any Error)?) {
///         let outcome = error == nil ? "handled" : "failed"
///         Counter(label: "actor_messages", dimensions: [("behavior", actor.behaviorName), ("outcome", outcome)])
///             .increment()
///     }
/// }
/// ```
///
/// ```swift
/// let measured = ActorSystem("bank", instrument: ActorMetrics())
/// ```
///
/// Many threads may call it at the same time. The calls must be short and must not block. Each has an empty default.
///
/// A mark is a number that the instrument chooses, such as a time. It travels with the message. <doc:Observability> has
/// an example.
public protocol ActorInstrument: Sendable {
    /// The task-local values that follow each message to its handler. Read once, when the system is made.
    var carriedValues: [CarriedValue] { get }
    /// Returns the mark for a message that is about to be sent, by `sender` if it comes from an actor.
    ///
    /// ```swift
    /// func messageSent(to actor: ActorInfo, from sender: ActorInfo?) -> UInt64 {
    ///     DispatchTime.now().uptimeNanoseconds
    /// }
    /// ```
    func messageSent(to actor: ActorInfo, from sender: ActorInfo?) -> UInt64
    /// Called on a handler's thread before the handler runs. `mark` is nil for DOWNs, timers, replies and stashed
    /// messages.
    ///
    /// ```swift
    /// func handlerBegins(in actor: ActorInfo, mark: UInt64?) {
    ///     guard let mark else { return }
    ///     Metrics.Timer(label: "actor_mailbox_wait", dimensions: [("behavior", actor.behaviorName)])
    ///         .recordNanoseconds(DispatchTime.now().uptimeNanoseconds - mark)
    /// }
    /// ```
    func handlerBegins(in actor: ActorInfo, mark: UInt64?)
    /// Called when this thread's most recent handler ends, with the error it threw, if any.
    ///
    /// ```swift
    /// func handlerEnded(in actor: ActorInfo, error: (any Error)?) {
    ///     let outcome = error == nil ? "handled" : "failed"
    ///     Counter(label: "actor_messages", dimensions: [("behavior", actor.behaviorName), ("outcome", outcome)])
    ///         .increment()
    /// }
    /// ```
    func handlerEnded(in actor: ActorInfo, error: (any Error)?)
    /// Called after each successful start, with `incarnation` counting from 1 and including failed starts.
    func actorStarted(_ actor: ActorInfo, incarnation: Int)
    /// Called when the actor has ended and will not restart.
    func actorEnded(_ actor: ActorInfo, reason: ExitReason)
}

extension ActorInstrument {
    /// None.
    public var carriedValues: [CarriedValue] { [] }
    /// Returns 0.
    public func messageSent(to actor: ActorInfo, from sender: ActorInfo?) -> UInt64 { 0 }
    /// Does nothing.
    public func handlerBegins(in actor: ActorInfo, mark: UInt64?) {}
    /// Does nothing.
    public func handlerEnded(in actor: ActorInfo, error: (any Error)?) {}
    /// Does nothing.
    public func actorStarted(_ actor: ActorInfo, incarnation: Int) {}
    /// Does nothing.
    public func actorEnded(_ actor: ActorInfo, reason: ExitReason) {}
}

/// An instrument's view of an actor, which is cheap to copy and computes its properties on demand.
///
/// `ActorInstrument.handlerEnded` has an example.
public struct ActorInfo: Sendable, Hashable {
    private let cell: ActorCell

    init(_ cell: ActorCell) { self.cell = cell }

    /// The actor's place in its system's tree.
    public var path: String { cell.path }
    /// The name of the behaviour's type, without its module. Unlike `path`, it has few values, as a metric label must.
    public var behaviorName: String { String(describing: cell.header.pointee.runtime) }
    /// The messages that the actor takes.
    public var messageType: Any.Type { cell.header.pointee.runtime.messageType }
    package var behaviorType: Any.Type { cell.header.pointee.runtime }
    package var systemName: String { cell.system.name }

    /// Whether both are the same actor.
    public static func == (a: Self, b: Self) -> Bool { a.cell === b.cell }
    /// Hashes the actor's identity.
    public func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(cell)) }
}
