// What one transaction reads and writes.

/// The view of a running transaction: all variables as they were when it began, with its own changes. Other threads see
/// the changes after the commit.
struct Transaction: ~Copyable {
    /// Whether the calling thread runs a transaction.
    @TaskLocal static var isRunning = false

    /// The last commit before the transaction began.
    let time: Int
    private(set) var reads: [AnyTVar] = []
    private(set) var writes: [ObjectIdentifier: Write] = [:]
    private(set) var actions: [() -> Void] = []

    init(time: Int) { self.time = time }

    subscript<Value>(variable: TVar<Value>) -> Value {
        mutating get {
            if let write = writes[ObjectIdentifier(variable)] { return write.value as! Value }
            reads.append(variable)
            return variable.value(at: time)
        }
        set {
            writes[ObjectIdentifier(variable)] = Write(value: newValue) { time, oldest in
                variable.add(newValue, at: time, oldest: oldest)
            }
        }
    }

    /// Runs `first`. If that throws `Retry`, undoes its changes and runs `second` instead.
    mutating func either<Value>(
        _ first: (inout Transaction) throws -> Value,
        or second: (inout Transaction) throws -> Value
    ) throws -> Value {
        let writes = writes
        let actions = actions
        do {
            return try first(&self)
        } catch is Retry {
            self.writes = writes
            self.actions = actions
            return try second(&self)
        }
    }

    /// Runs `action` once, after the commit. Use it for output, messages and anything else that cannot be undone.
    mutating func afterCommit(_ action: @escaping () -> Void) { actions.append(action) }
}

/// Thrown by a transaction that cannot continue yet. It runs again after another one has changed a variable that it
/// has read.
struct Retry: Error {}

/// A value that the commit stores.
struct Write {
    var value: any Sendable
    var store: (_ time: Int, _ oldest: Int) -> Void
}

/// Runs code that must not run twice, such as output. Throws in a transaction, because transactions run again after a
/// conflict.
func withSideEffects<Value>(_ body: () throws -> Value) throws -> Value {
    guard !Transaction.isRunning else { throw SideEffectInTransaction() }
    return try body()
}

struct SideEffectInTransaction: Error {}
