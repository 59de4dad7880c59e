// Only the effects of planted bugs use these.

extension OwnerCore {
    mutating func ran(_ result: TurnBatch.Result) { ran(result, at: time.now) }
}

extension Gate {
    var singles: Int {
        get { turnsToCommitAlone }
        set { turnsToCommitAlone = newValue }
    }
}
