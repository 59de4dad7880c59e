/// The error of an ask that can never be answered, because asynchronous handlers await each other.
///
/// Only the ask that closes the cycle fails, and its request is not delivered. An actor that asks its own reference
/// gets `AskError.selfCall` instead. <doc:Blocking> says which cycles are found.
public struct AskCycle: Error, Hashable {
    /// The paths of the actors, starting with the one whose ask failed. Each awaits the next, and the last the first.
    public let actors: [String]
}

extension AskCycle: CustomStringConvertible {
    /// A human-readable description.
    public var description: String {
        let awaited = (actors.dropFirst() + actors.prefix(1)).joined(separator: ", which awaits ")
        return "the ask can never be answered: \(actors[0]) awaits \(awaited). Use context.ask, which does not wait"
    }
}
