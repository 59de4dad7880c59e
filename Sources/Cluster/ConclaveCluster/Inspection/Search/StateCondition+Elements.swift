import ConclaveCoding

extension [StateCondition] {
    /// Whether two of the conditions may be about the same list.
    var mayShareList: Bool {
        let names = filter(\.mayChooseElement).map(\.path.topName)
        return Set(names).count < names.count
    }

    /// Whether the conditions on each list hold for one of its elements, as for an entry of an index.
    ///
    /// Exempt are `!=`, and conditions on one field that exclude each other, such as `tags=a tags=b`. The caller has
    /// tested each condition alone.
    func holdForOneElement(in state: WireValue) -> Bool {
        let byField = [[[UInt8]]: Self](grouping: filter(\.mayChooseElement)) { $0.field.steps.map(\.name) }
        let groups = byField.values.filter { $0.count == 1 || $0.canHoldForOneValue(in: state) }
        guard !groups.isEmpty else { return true }
        let walk = ElementWalk(fields: groups.map { $0[0].field }) { group, value in
            MatchingCombinations(isMet: groups[group].allSatisfy { $0.admits(value) })
        }
        return walk.result(in: state).isMet
    }

    /// All conditions must be on one field. Without the field's type, the stored values choose among their forms.
    private func canHoldForOneValue(in state: WireValue) -> Bool {
        var common = [SortRange()]
        for condition in self {
            common = common.flatMap { range in
                condition.ranges.compactMap { own -> SortRange? in
                    var both = range
                    both.narrow(to: own)
                    return both.lower < both.upper ? both : nil
                }
            }
        }
        var canHold = false
        self[0].field.forEachValue(in: state, includingNil: true) { content in
            let family = SortKey(content).family
            if common.contains(where: { $0.lower.family == family }) { canHold = true }
        }
        return canHold
    }
}

extension StateCondition {
    fileprivate var mayChooseElement: Bool { !isNegated && (field.listDepth > 0 || !field.type.isKnown) }
}
