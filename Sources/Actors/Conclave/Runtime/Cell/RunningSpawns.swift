internal import Synchronization

/// The actors that one thread is spawning.
@usableFromInline
struct RunningSpawns {
    /// The `FirstStart` of the actor that is being spawned, until its behaviour is made.
    @usableFromInline var firstStart: UnsafeRawPointer?
    var innermost: UnsafeMutablePointer<StartFrame>?
}

/// An actor that is in its first start or in `attendInPassing`. Lives on the stack of the spawning thread.
struct StartFrame {
    let incarnation: IncarnationPointer
    let outer: UnsafeMutablePointer<StartFrame>?
    /// The value of `running` for the spawning thread.
    let running: UInt
    /// Set if a handler's task on `taskExecutor` has begun the outermost start. That task retains it.
    let spawner: Unmanaged<HandlerExecutor>?

    init(incarnation: IncarnationPointer, outer: UnsafeMutablePointer<StartFrame>?, running: UInt) {
        self.incarnation = incarnation
        self.outer = outer
        self.running = running
        if let outer {
            spawner = outer.pointee.spawner
        } else {
            spawner = running == ThreadState.job ? HandlerTask.current.map { .passUnretained($0.executor) } : nil
        }
    }

    /// Returns to the code that called `spawn`. Unless that is a synchronous handler, the thread is no longer cut off.
    func end(_ thread: ThreadPointer) {
        thread.pointee.running.store(running, ordering: .relaxed)
        if outer == nil, running <= ThreadState.job || thread.pointee.job.executor != nil { thread.restoreDelivery() }
    }
}
