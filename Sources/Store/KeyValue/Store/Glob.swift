/// A pattern as in KEYS. `*` matches any bytes, `?` one byte, and `[a-c]` or `[^ab]` one byte of a set. A backslash
/// escapes the next byte.
struct Glob: Hashable, Sendable {
    let pattern: Bytes

    /// Whether the pattern matches all of `text`. Also false if that takes too long; a `Matcher` tells the difference.
    func matches(_ text: Bytes) -> Bool {
        var matcher = Matcher(pattern)
        return matcher.matches(text)
    }

    /// Matches texts in a time proportional to their total length. Without a limit, one long pattern and one long text
    /// could take hours.
    struct Matcher {
        /// A pattern that is shorter than this never exhausts the steps.
        private static let stepsPerByte = 64
        /// As in Redis, a pattern with more groups of `*` matches nothing.
        private static let maximumStars = 1000

        private let pattern: Bytes
        private var remainingSteps = 1 << 16

        init(_ pattern: Bytes) { self.pattern = pattern }

        /// Once true, no text matches any more.
        var isExhausted: Bool { remainingSteps < 0 }
    }
}

extension Glob.Matcher {
    /// A mismatch retries only the last `*`.
    mutating func matches(_ text: Bytes) -> Bool {
        guard !isExhausted else { return false }
        remainingSteps += Self.stepsPerByte * (text.count + 1)
        var stars = 0
        var position = text.startIndex
        var index = pattern.startIndex
        var retry: (position: Int, index: Int)?
        while position < text.endIndex, takeStep() {
            if has("*", at: index) {
                index += 1
                if index == pattern.endIndex { return true }
                if retry?.index != index - 1 { stars += 1 }
                if stars > Self.maximumStars { return false }
                retry = (position, index)
            } else if let next = match(text[position], at: index) {
                index = next
                position += 1
            } else if let last = retry {
                position = last.position + 1
                index = last.index
                retry = (position, index)
            } else {
                return false
            }
        }
        while has("*", at: index), takeStep() { index += 1 }
        return index == pattern.endIndex && !isExhausted
    }

    private mutating func takeStep() -> Bool {
        remainingSteps -= 1
        return !isExhausted
    }

    /// Returns the index after the element at `index`, or nil if the element does not match.
    private mutating func match(_ byte: UInt8, at index: Int) -> Int? {
        guard index < pattern.endIndex else { return nil }
        if has("?", at: index) { return index + 1 }
        if has("[", at: index) { return match(byte, inSetAt: index + 1) }
        let literal = isEscape(at: index) ? index + 1 : index
        return pattern[literal] == byte ? literal + 1 : nil
    }

    /// A set without a closing `]` extends to the end of the pattern.
    private mutating func match(_ byte: UInt8, inSetAt start: Int) -> Int? {
        let isNegated = has("^", at: start)
        var index = isNegated ? start + 1 : start
        var isMember = false
        while index < pattern.endIndex, !has("]", at: index), takeStep() {
            var first = pattern[index]
            if isEscape(at: index) {
                index += 1
                first = pattern[index]
            } else if has("-", at: index + 1), index + 2 < pattern.endIndex {
                index += 2
            }
            let last = pattern[index]
            if (min(first, last)...max(first, last)).contains(byte) { isMember = true }
            index += 1
        }
        return isMember == isNegated ? nil : min(index + 1, pattern.endIndex)
    }

    private func isEscape(at index: Int) -> Bool { has("\\", at: index) && index + 1 < pattern.endIndex }

    private func has(_ character: UnicodeScalar, at index: Int) -> Bool {
        index < pattern.endIndex && pattern[index] == UInt8(ascii: character)
    }
}
