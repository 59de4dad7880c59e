import Synchronization

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Which numbers in an operator's JSON may stand for dates. The stored form has a date as its seconds since 2001, but
/// other systems count from 1970, and in other units.
enum NumericDates: Sendable {
    struct Place: Hashable {
        /// Without positions, so that an operator may insert into a list.
        private let names: [String]
        private let seconds: Double

        fileprivate init(_ path: [String], _ seconds: Double) {
            names = path.filter { Int($0) == nil }
            self.seconds = seconds
        }

        fileprivate init(_ keys: [any CodingKey], _ date: Date) {
            self.init(keys.filter { $0.intValue == nil }.map(\.stringValue), date.timeIntervalSinceReferenceDate)
        }
    }

    /// This server has written the JSON.
    case all
    /// An export of data format 5 has a number for each date that no text gives exactly.
    case withoutText
    /// A correction may leave a date as it was shown.
    case unedited(Set<Place>)

    static let refused = unedited([])

    /// The dates of the value that is corrected. Runs the program's code.
    init(of value: some Encodable) {
        let places = Mutex<Set<Place>>([])
        _ = try? TypedJSON.text(of: value, isOrdered: false) { date, _, encoder in
            let place = Place(encoder.codingPath, date)
            places.withLock { _ = $0.insert(place) }
        }
        self = .unedited(places.withLock { $0 })
    }

    /// Without a type that reads a value, each stored `Double` may be a date.
    init(inUnreadable stored: [UInt8]) {
        var places: Set<Place> = []
        func visit(_ tree: JSONTree, at path: [String]) {
            switch tree {
            case .string: break
            case .word(let word):
                if Int128(word) == nil, let seconds = Double(word) { places.insert(Place(path, seconds)) }
            case .array(let elements): for element in elements { visit(element, at: path) }
            case .object(let members): for member in members { visit(member.value, at: path + [member.name]) }
            }
        }
        if let tree = try? JSONTree(parsing: Array(untypedJSON(stored).utf8)) { visit(tree, at: []) }
        self = .unedited(places)
    }

    func allows(_ date: Date, at path: [any CodingKey]) -> Bool {
        switch self {
        case .all: true
        case .withoutText: date.exactText == nil
        case .unedited(let places): places.contains(Place(path, date))
        }
    }

    static func refusal(of seconds: Double) -> String {
        guard let unix = Date(timeIntervalSince1970: seconds).exactText,
            let stored = Date(timeIntervalSinceReferenceDate: seconds).exactText
        else { return #"a number names no date. Write one like "2026-01-31T12:00:00Z""# }
        return """
            a number names no date. Write text, such as "\(unix)" for these seconds since 1970, or "\(stored)" if they \
            are from a stored form, which counts from 2001
            """
    }
}

extension JSONTree {
    /// As they are written, in their order.
    var numbers: [String] {
        var found: [String] = []
        _ = replacingNumbers { word, _ in
            found.append(word)
            return word
        }
        return found
    }

    /// - Parameter replacement: gets each number and its path, in their order.
    func replacingNumbers(at path: [String] = [], _ replacement: (String, [String]) -> String) -> JSONTree {
        switch self {
        case .word("true"), .word("false"), .word("null"), .string: self
        case .word(let number): .word(replacement(number, path))
        case .array(let elements):
            .array(elements.enumerated().map { $1.replacingNumbers(at: path + ["[\($0)]"], replacement) })
        case .object(let members):
            .object(members.map { ($0, $1.replacingNumbers(at: path + [path.isEmpty ? "" : ".", $0], replacement)) })
        }
    }

    /// Finds the number that does not fit its field, because Foundation's error for that has no path.
    ///
    /// It replaces the later numbers by 1, and searches for the first one that must stay for the error to remain.
    func mismatchedNumber(causing error: any Error, _ decode: (JSONTree) throws -> Void) -> (
        path: String, number: String
    )? {
        func hasNoPath(_ error: any Error) -> Bool {
            if case DecodingError.dataCorrupted(let context) = error { context.codingPath.isEmpty } else { false }
        }
        func names(_ path: String) -> [Substring] { path.split(whereSeparator: ".[]".contains) }
        guard hasNoPath(error) else { return nil }
        // The fields that refuse a 1, as an enum with raw values may. Their own numbers fit.
        var kept: Set<[Substring]> = []
        var found: (path: String, number: String)?
        var range = -1..<numbers.count
        for _ in 0..<Self.trialLimit where !range.isEmpty {
            let middle = range.lowerBound + range.count / 2
            var index = -1
            var candidate: (path: String, number: String)?
            let trial = replacingNumbers { number, path in
                index += 1
                if index == middle { candidate = (path.joined(), number) }
                return index <= middle || Int8(number) ?? -1 >= 0 || kept.contains(names(path.joined())) ? number : "1"
            }
            do { try decode(trial) } catch {
                if hasNoPath(error) {
                    found = candidate
                    range = range.lowerBound..<middle
                    continue
                }
                if let path = (error as? DecodingError)?.path, kept.insert(names(path)).inserted { continue }
            }
            range = middle + 1..<range.upperBound
        }
        return range.isEmpty ? found : nil
    }

    private static var trialLimit: Int { 64 }
}
