import Conclave

extension SpawnOptions {
    /// For an actor that is never restarted, and whose work is of no use once it is told to stop.
    static var cancelling: SpawnOptions { SpawnOptions(restart: .temporary, onStop: .cancelHandler) }
}
