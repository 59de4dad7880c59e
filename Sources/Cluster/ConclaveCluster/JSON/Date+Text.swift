#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

// Dates in the form of RFC 3339, without loss. Foundation's own form keeps only milliseconds.
extension Date {
    /// The shortest text in UTC with 3, 6 or 9 decimals that reads back as this date. Nil if no such text exists.
    var exactText: String? {
        let time = timeIntervalSinceReferenceDate
        guard abs(time) < 1e12 else { return nil }
        let whole = time.rounded(.down)
        for (digits, scale) in [(3, 1000), (6, 1_000_000), (9, 1_000_000_000)] {
            let fraction = Int(((time - whole) * Double(scale)).rounded())
            let seconds = Int(whole) + Self.referenceSeconds + fraction / scale
            guard let start = Self.text(ofSeconds: seconds) else { return nil }
            let text = start + "." + Self.padded(fraction % scale, to: digits) + "Z"
            if Date(exactText: text) == self { return text }
        }
        return nil
    }

    /// Reads `2026-01-31T12:00:00Z`, with up to nine decimals, and with Z or an offset such as `+01:00`.
    init?(exactText text: String) { self.init(Array(text.utf8), isExact: true) }

    /// Also reads `2026-01-31`, `2026-01-31T12:00`, and more decimals, which it ignores. The default zone is UTC.
    init?(searchText text: String) {
        let bytes = Array(text.utf8)
        let isShort = bytes.count == 10 || bytes.count == 16
        self.init(isShort ? bytes + "0000-00-00T00:00:00".utf8.dropFirst(bytes.count) : bytes, isExact: false)
    }

    private init?(_ bytes: [UInt8], isExact: Bool) {
        var rest = bytes[...]
        func skip(_ characters: String) -> Bool {
            rest.first.map(characters.utf8.contains) == true && rest.popFirst() != nil
        }
        func number(_ digits: Int, _ range: ClosedRange<Int>) -> Int? {
            let found = rest.prefix(digits).prefix { $0 &- UInt8(ascii: "0") < 10 }
            rest.removeFirst(found.count)
            let value = found.reduce(0) { $0 * 10 + Int($1 - UInt8(ascii: "0")) }
            return found.count == digits && range.contains(value) ? value : nil
        }
        guard let year = number(4, 0...9999), skip("-"), let month = number(2, 1...12), skip("-"),
            let day = number(2, 1...31), day <= Self.days(year, month + 1) - Self.days(year, month), skip("Tt "),
            let hour = number(2, 0...23), skip(":"), let minute = number(2, 0...59), skip(":"),
            let second = number(2, 0...59)
        else { return nil }
        var seconds = (Self.days(year, month) + day - 1) * 86_400 + hour * 3600 + minute * 60 + second
        let digits = skip(".") ? rest.prefix(9).prefix { $0 &- UInt8(ascii: "0") < 10 }.count : 0
        let fraction =
            Double(number(digits, 0...999_999_999) ?? 0) / (0..<digits).reduce(1.0) { scale, _ in scale * 10 }
        if !isExact, digits == 9 { rest = rest.drop { $0 &- UInt8(ascii: "0") < 10 } }
        if isExact || !rest.isEmpty, !skip("Zz") {
            let sign = rest.first == UInt8(ascii: "-") ? -1 : 1
            guard skip("+-"), let hours = number(2, 0...23) else { return nil }
            _ = skip(":")
            guard let minutes = number(2, 0...59) else { return nil }
            seconds -= sign * (hours * 3600 + minutes * 60)
        }
        guard rest.isEmpty else { return nil }
        // The two origins round differently. Programs count milliseconds from 1970, and `Turn.now` counts from 2001.
        self =
            digits <= 3
            ? Date(timeIntervalSince1970: Double(seconds) + fraction)
            : Date(timeIntervalSinceReferenceDate: Double(seconds - Self.referenceSeconds) + fraction)
    }

    private static let referenceSeconds = 978_307_200

    /// The days from 1970 to the first of a month, in the Gregorian calendar. Month 13 is the next January.
    private static func days(_ year: Int, _ month: Int) -> Int {
        // Years begin in March here, and 400 more keep the divisions positive.
        let years = year + 400 - (month <= 2 ? 1 : 0)
        let months = month <= 2 ? month + 9 : month - 3
        return years * 365 + years / 4 - years / 100 + years / 400 + (153 * months + 2) / 5 - 865_565
    }

    /// Nil outside the years 0 to 9999.
    private static func text(ofSeconds seconds: Int) -> String? {
        let time = (seconds % 86_400 + 86_400) % 86_400
        let day = (seconds - time) / 86_400
        guard (days(0, 1)..<days(10_000, 1)).contains(day) else { return nil }
        var year = 1972 + day * 400 / 146_097
        while days(year, 1) > day { year -= 1 }
        let month = (1...12).last { days(year, $0) <= day } ?? 1
        let date = [padded(year, to: 4), padded(month), padded(day - days(year, month) + 1)]
        let clock = [padded(time / 3600), padded(time / 60 % 60), padded(time % 60)]
        return date.joined(separator: "-") + "T" + clock.joined(separator: ":")
    }

    private static func padded(_ number: Int, to digits: Int = 2) -> String {
        let text = String(number)
        return String(repeating: "0", count: digits - text.utf8.count) + text
    }
}
