/// The error of an ask whose handler is part of a cycle of asynchronous handlers that await each other.
///
/// ```swift
/// do {
///     print(try await account.ask { .balance($0) })
/// } catch let cycle as AskCycle {
///     print("these actors wait for each other: \(cycle.actors)")
/// }
/// ```
///
/// If all requests of the cycle wait in mailboxes, the ask that closes it fails at once, and its request is not
/// delivered. Any other ask in a cycle throws this error in place of `AskError.timeout`, and its outcome is unknown.
/// An actor that asks its own reference gets `AskError.selfCall`. <doc:Blocking> has the rules.
public struct AskCycle: Error, Hashable, CustomStringConvertible {
    /// The paths of the actors, starting with the one whose ask failed. Each awaits the next, and the last the first.
    public let actors: [String]

    /// A human-readable description.
    public var description: String {
        let awaited = (actors.dropFirst() + actors.prefix(1)).joined(separator: ", which awaits ")
        return "the ask can never be answered: \(actors[0]) awaits \(awaited). Use context.ask, which does not wait"
    }
}
