internal import Synchronization

/// Passes a value to the actor that will own it, and keeps no reference.
///
/// A `spawn` closure lives as long as the actor is referenced, and so does each value that it captures. A captured
/// socket would then stay open, and the first change to a captured collection would copy it.
package final class Handover<Value>: @unchecked Sendable {
    // SAFETY: `value` is only touched under the mutex, and taken once.
    private var value: Value?
    private let mutex = Mutex(())

    package init(_ value: Value? = nil) { self.value = value }

    package func put(_ value: Value) { mutex.withLock { _ in self.value = value } }

    package func take() -> Value {
        mutex.withLock { _ in
            guard let taken = value.take() else {
                preconditionFailure("\(Value.self) was handed over twice, or not at all")
            }
            return taken
        }
    }
}
