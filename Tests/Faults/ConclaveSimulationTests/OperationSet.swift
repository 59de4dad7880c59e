/// The operations that a search has placed. Most early ones are in the set and later ones are not, so it only stores
/// the words between the first gap and the last member. Equal sets are equal values.
struct OperationSet: Hashable {
    /// The number of words before `words`, whose bits are all set.
    private var fullWords = 0
    /// Invariant: the first word has a zero bit, and the last word is not zero.
    private var words: [UInt64] = []

    mutating func insert(_ index: Int) {
        let word = (index >> 6) - fullWords
        assert(word >= 0, "operation \(index) is already in the set")
        if word >= words.count { words.append(contentsOf: repeatElement(0, count: word + 1 - words.count)) }
        words[word] |= 1 << UInt64(index & 63)
        if word == 0, words[0] == .max {
            let count = words.prefix { $0 == .max }.count
            words.removeFirst(count)
            fullWords += count
        }
    }

    mutating func remove(_ index: Int) {
        let place = index >> 6
        if place < fullWords {
            words.insert(contentsOf: repeatElement(.max, count: fullWords - place), at: 0)
            fullWords = place
        }
        words[place - fullWords] &= ~(1 << UInt64(index & 63))
        while words.last == 0 { words.removeLast() }
    }

    func isSubset(of other: OperationSet) -> Bool {
        for (offset, word) in words.enumerated() {
            let place = fullWords + offset - other.fullWords
            if place < 0 { continue }
            guard place < other.words.count ? word & ~other.words[place] == 0 : word == 0 else { return false }
        }
        // These words are full in this set, so they must be full in the other one.
        for place in other.fullWords..<max(fullWords, other.fullWords) {
            let offset = place - other.fullWords
            guard offset < other.words.count, other.words[offset] == .max else { return false }
        }
        return true
    }
}
