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
            guard Self.yearsWithText.contains(seconds) else { return nil }
            guard Date(seconds: seconds, fraction: fraction % scale, digits: digits) == self else { continue }
            return Self.text(ofSeconds: seconds) + "." + Self.padded(fraction % scale, to: digits) + "Z"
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

    /// Foundation's parser takes February 30, and ignores text after the date.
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
            let day = number(2, 1...31), let midnight = Self.seconds(year: year, month: month, day: day), skip("Tt "),
            let hour = number(2, 0...23), skip(":"), let minute = number(2, 0...59), skip(":"),
            let second = number(2, 0...59)
        else { return nil }
        var seconds = midnight + hour * 3600 + minute * 60 + second
        let digits = skip(".") ? rest.prefix(9).prefix { $0 &- UInt8(ascii: "0") < 10 }.count : 0
        let fraction = number(digits, 0...999_999_999) ?? 0
        if !isExact, digits == 9 { rest = rest.drop { $0 &- UInt8(ascii: "0") < 10 } }
        if isExact || !rest.isEmpty, !skip("Zz") {
            let sign = rest.first == UInt8(ascii: "-") ? -1 : 1
            guard skip("+-"), let hours = number(2, 0...23) else { return nil }
            _ = skip(":")
            guard let minutes = number(2, 0...59) else { return nil }
            seconds -= sign * (hours * 3600 + minutes * 60)
        }
        guard rest.isEmpty else { return nil }
        self.init(seconds: seconds, fraction: fraction, digits: digits)
    }

    /// - Parameter seconds: since 1970.
    /// - Parameter fraction: the decimals, of which there are `digits`.
    private init(seconds: Int, fraction: Int, digits: Int) {
        let fraction = Double(fraction) / (0..<digits).reduce(1.0) { scale, _ in scale * 10 }
        // The two origins round differently. Programs count milliseconds from 1970, and `Turn.now` counts from 2001.
        self =
            digits <= 3
            ? Date(timeIntervalSince1970: Double(seconds) + fraction)
            : Date(timeIntervalSinceReferenceDate: Double(seconds - Self.referenceSeconds) + fraction)
    }

    private static let referenceSeconds = 978_307_200
    /// The years 0 to 9999, in seconds since 1970.
    private static let yearsWithText = -62_167_219_200..<253_402_300_800

    /// Foundation's calendar is Julian before 1582, but that of RFC 3339 is always Gregorian. It repeats every 400
    /// years, so Foundation gets each date this much later.
    private static let shift = (years: 2000, seconds: 63_113_904_000)
    private static let calendar = {
        var calendar = Calendar(identifier: .gregorian)
        calendar.timeZone = .gmt
        return calendar
    }()

    /// The start of a day, since 1970. Nil if the month has no such day.
    private static func seconds(year: Int, month: Int, day: Int) -> Int? {
        guard let date = calendar.date(from: DateComponents(year: year + shift.years, month: month, day: day)),
            day <= 28 || calendar.component(.day, from: date) == day
        else { return nil }
        return Int(date.timeIntervalSince1970) - shift.seconds
    }

    private static func text(ofSeconds seconds: Int) -> String {
        let shifted = Date(timeIntervalSince1970: Double(seconds + shift.seconds))
        let parts = calendar.dateComponents([.year, .month, .day, .hour, .minute, .second], from: shifted)
        let date = [padded(parts.year! - shift.years, to: 4), padded(parts.month!), padded(parts.day!)]
        let clock = [padded(parts.hour!), padded(parts.minute!), padded(parts.second!)]
        return date.joined(separator: "-") + "T" + clock.joined(separator: ":")
    }

    private static func padded(_ number: Int, to digits: Int = 2) -> String {
        let text = String(number)
        return String(repeating: "0", count: digits - text.utf8.count) + text
    }
}
