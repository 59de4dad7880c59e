/// Whose actor this is. An inspector collapses those of the library.
package enum ActorOrigin: Sendable {
    /// The same as its parent. The root is the program's.
    case parent
    /// It serves a cluster or an inspector.
    case library
    /// It is the program's, although its parent is the library's.
    case program

    /// Gives this origin to the first actor that `body` spawns, and so to its descendants.
    package func marking<Result>(_ body: () throws -> Result) rethrows -> Result {
        let thread = ThreadState.current
        thread.pointee.nextOrigin = self
        defer { thread.pointee.nextOrigin = .parent }
        return try body()
    }
}
