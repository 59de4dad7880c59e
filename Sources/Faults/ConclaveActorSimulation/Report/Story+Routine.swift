// Timers and what they cause would push everything else out of a story.

extension Story {
    private struct GroupKey: Hashable {
        let kind: Line.Kind
        let text: String
    }

    /// Of each set of equal routine lines, keeps the first and the last `kept`. The first counts all the others.
    static func thinned(_ lines: [Line], keepingLast kept: Int, ignoringNumbers: Bool) -> [Line] {
        var sets: [GroupKey: [Int]] = [:]
        for (index, line) in lines.enumerated() where line.isRoutine {
            let text = ignoringNumbers ? line.text.filter { !$0.isNumber } : line.text
            sets[GroupKey(kind: line.kind, text: text), default: []].append(index)
        }
        var result: [Line?] = lines
        for indices in sets.values where indices.count > kept + 1 {
            var first = lines[indices[0]]
            // The lines that stay after an earlier thinning are already counted.
            for index in indices.dropFirst() where !lines[index].isCounted {
                first.repeats += 1 + lines[index].repeats
            }
            first.hasOtherNumbers = first.hasOtherNumbers || indices.contains { lines[$0].text != first.text }
            result[indices[0]] = first
            for index in indices.dropFirst().dropLast(kept) { result[index] = nil }
            for index in indices.suffix(kept) {
                result[index]?.isCounted = true
                result[index]?.repeats = 0
            }
        }
        return result.compactMap(\.self)
    }
}

extension Story.Line {
    /// `text`, and how often the line repeats.
    var fullText: String {
        guard repeats > 0 else { return text }
        let times = repeats == 1 ? "once more" : "\(repeats) more times"
        return text + " (repeats \(times)\(hasOtherNumbers ? ", with other numbers" : ""))"
    }
}
