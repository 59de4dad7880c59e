/// Why a thread that is not a worker runs actors.
struct ThreadRole {
    /// The thread stands in for busy workers. See `Standby`.
    var isStandby = false
    /// The thread runs code for which `runOnOwnThread` has reserved it in `ThreadBudget`.
    var isInBudget = false
}
