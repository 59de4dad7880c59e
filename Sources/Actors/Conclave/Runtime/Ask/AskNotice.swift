/// Tells a queue that the ask of a waiting request has failed. See `AskPromise.onFailure`.
class AskNotice: @unchecked Sendable {
    // SAFETY: subclasses have only constants.

    func fire(at asked: ActorCell) { fatalError("AskNotice.fire is abstract") }

    /// Called at the ask's timeout. Returns true if the request has not started, and now never will.
    func refuse() -> Bool { fatalError("AskNotice.refuse is abstract") }
}
