import ConclavePlatform

/// The traps that one actor system survives. A signal handler parks the thread forever: see ConclaveTraps.h.
package struct TrapDomain: @unchecked Sendable {
    package struct Trap {
        package let threadState: UnsafeMutableRawPointer?
        package let actor: UInt
        package let signal: ProcessSignal
    }

    // SAFETY: valid until `destroy`. Threads report their traps with atomics, and only one at a time takes them.
    private let domain: OpaquePointer

    /// The first call installs the process's signal handlers.
    ///
    /// - Parameters:
    ///   - total: the limit for the traps of all domains together.
    ///   - blame: called in the signal handler with the thread's state. Returns whether the trap belongs to an actor.
    package init(limit: Int, total: Int, blame: @convention(c) (UnsafeMutableRawPointer?) -> Bool) {
        guard let domain = conclave_trap_domain_create(Int32(limit), Int32(total), blame) else {
            preconditionFailure("no memory or descriptor for trap isolation")
        }
        self.domain = domain
    }

    /// Readable when there are traps to take.
    package var descriptor: FileDescriptor { FileDescriptor(conclave_trap_domain_descriptor(domain)) }

    /// Only one thread at a time may call this.
    package func takeTraps(_ handler: (Trap) -> Void) {
        conclave_eventfd_clear(descriptor.rawValue)
        var trap = conclave_trap()
        while conclave_trap_domain_take(domain, &trap) != 0 {
            handler(Trap(threadState: trap.thread_state, actor: UInt(trap.actor), signal: ProcessSignal(trap.signal)))
        }
    }

    /// Assigns the calling thread's traps to this domain while `body` runs.
    package func isolate(_ body: () -> Void) {
        precondition(conclave_trap_domain_enter(domain) != 0, "no memory for a signal stack")
        body()
        conclave_trap_domain_leave()
    }

    /// Call when no thread is left in the domain except those that are parked forever.
    package func destroy() { conclave_trap_domain_destroy(domain) }
}
