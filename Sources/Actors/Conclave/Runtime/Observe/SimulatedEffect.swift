/// What code on a simulated thread does. The observer may suspend the thread, as the operating system may.
package enum SimulatedEffect {
    case willSend(Any, to: ActorInfo)
    /// The code has just sent a message or a reply, or it uses the registry.
    case shares
    case willSendToChannel(Any)
    /// A wait of the library has ended in a task that is cancelled.
    case waitIsCancelled
    case receivesTimer(Any)
    case asks(ObjectIdentifier)
    case willReply(Any, ask: ObjectIdentifier)
    case askFailed(any Error, ask: AnyObject, ActorInfo)
    /// The code has used the reply of an ask that is over.
    case findsAskOver(ObjectIdentifier)

    /// Set only while `Simulation.explore` runs on this thread.
    package static var observer: ((SimulatedEffect) -> Void)? {
        get { ThreadState.current.pointee.simulation.observer }
        set {
            ThreadState.current.pointee.simulation.observer = newValue
            ThreadState.current.pointee.simulation.isExplored = newValue != nil
        }
    }

    @inline(__always)
    static func record(_ effect: @autoclosure () -> Self) {
        if ThreadState.current.pointee.simulation.isExplored { observer?(effect()) }
    }

    /// The actor whose code runs on this thread.
    package static var source: ActorInfo? { ActorCell.caller.map(ActorInfo.init) }
}

@usableFromInline @inline(never)
func willSendToChannel<Value>(_ value: Value) { SimulatedEffect.observer?(.willSendToChannel(value)) }

/// Called in a task after a wait of the library. Never inlined, because the task may have resumed on another thread.
@usableFromInline @inline(never)
package func recordEndOfWait() { if Task.isCancelled { SimulatedEffect.record(.waitIsCancelled) } }

@usableFromInline @inline(never)
func willReceiveTimer<Message>(_ message: Message) { SimulatedEffect.observer?(.receivesTimer(message)) }

extension ActorCell {
    @usableFromInline @inline(never)
    func willSend<Message>(_ message: Message) { SimulatedEffect.observer?(.willSend(message, to: ActorInfo(self))) }
}

extension AskPromise {
    @usableFromInline @inline(never)
    func willReply<Value>(_ value: Value) { SimulatedEffect.observer?(.willReply(value, ask: ObjectIdentifier(self))) }
}

extension ActorRef {
    /// Nil unless the actor is local and between two handlers. No other thread may run actors meanwhile.
    package func simulatedState<Held: ActorBehavior>(as type: Held.Type) -> Held? {
        guard cell.proxy == nil, cell.life.phase == .running, !cell.incarnation.pointee.isAwaiting else { return nil }
        precondition(cell.header.pointee.runtime == type, "\(path) is a \(cell.header.pointee.runtime), not a \(type)")
        return SimulatedEffect.source == ActorInfo(cell) ? nil : cell.incarnation.behavior(type).pointee
    }
}
