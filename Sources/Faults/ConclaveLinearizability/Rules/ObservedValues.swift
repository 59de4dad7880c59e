/// A state of `TextRules`, in three numbers however long its text is.
///
/// A text only matters if it can become a value that some operation observes. The state therefore names the observed
/// values that its text can become, and its length. All texts that can become none are the same state: *unobserved*.
struct TextState: Hashable {
    static let absent = TextState(values: 0..<0, length: -1)
    static let unobserved = TextState(values: 0..<0, length: 0)

    /// Indexes in `ObservedValues`.
    var values: Range<Int>
    /// The value's length in bytes; -1 for nil. Of unobserved states, only lists keep their length.
    var length: Int

    var isBlank: Bool { self == .absent || length == 0 && !values.isEmpty }

    func hash(into hasher: inout Hasher) { hasher.combine(values.lowerBound &* 0x2545_F491_4F6C_DD1D &+ length) }
}

/// The texts that the operations of one key compare the state with, and the empty text. The empty text has index 0.
struct ObservedValues {
    /// Stands for nil where an index is expected.
    static let absent = -1

    let lengths: [Int]
    /// Only if the history has appends. Without them, a text can become no other.
    let sorted: SortedTexts?
    private var indexes: [ExactText: Int] = [:]

    init(_ calls: [TextCall]) {
        let texts = [ExactText("")] + calls.lazy.compactMap { $0.observed.map(ExactText.init) }
        if calls.contains(where: { $0.appended != nil }) {
            let sorted = SortedTexts(texts)
            self.sorted = sorted
            lengths = sorted.texts.map(\.count)
            return
        }
        var lengths: [Int] = []
        for text in texts where indexes[text] == nil {
            indexes[text] = lengths.count
            lengths.append(text.text.utf8.count)
        }
        self.lengths = lengths
        sorted = nil
    }

    var count: Int { lengths.count }

    func state(of text: String?) -> TextState {
        guard let text else { return .absent }
        let values =
            sorted?.narrow(lengths.indices, at: 0, by: text.utf8) ?? indexes[ExactText(text)].map { $0..<$0 + 1 }
        guard let values, !values.isEmpty else { return .unobserved }
        return TextState(values: values, length: text.utf8.count)
    }

    /// The index of an observed text.
    func index(of text: String?) -> Int { text == nil ? Self.absent : state(of: text).values.lowerBound }

    /// The index of the state's own text; nil if no operation observes exactly that.
    func index(of state: TextState) -> Int? {
        guard let first = state.values.first else { return state == .absent ? Self.absent : nil }
        return lengths[first] == state.length ? first : nil
    }

    func appending(_ piece: [UInt8], to state: TextState) -> TextState {
        let (values, length) = state == .absent ? (lengths.indices, 0) : (state.values, state.length)
        guard let rest = sorted?.narrow(values, at: length, by: piece), !rest.isEmpty else { return .unobserved }
        return TextState(values: rest, length: length + piece.count)
    }
}
