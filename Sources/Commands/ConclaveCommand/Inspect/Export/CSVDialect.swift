import ConclaveCluster

/// How cells are written, so that a spreadsheet reads them as what they are.
enum CSVDialect {
    case commas
    /// What Excel expects in countries with a decimal comma.
    case semicolons

    /// A spreadsheet keeps this many digits of a number.
    private static let exactDigits = 15
    private static let quote = UInt8(ascii: "\"")

    var separator: UInt8 { UInt8(ascii: self == .commas ? "," : ";") }

    var otherSeparator: Unicode.Scalar { self == .commas ? ";" : "," }

    func bytes(of cell: ExportCell) -> [UInt8] {
        switch cell {
        case .empty: return []
        case .text(let text): return Self.quoted(SheetText.needsApostrophe(text) ? "'" + text : text)
        case .word(let word):
            let digits = word.utf8.drop { $0 == UInt8(ascii: "-") }
            let isWhole = digits.allSatisfy { $0 &- UInt8(ascii: "0") < 10 }
            if isWhole, digits.count > Self.exactDigits { return Self.quoted("'" + word) }
            return word.utf8.map { $0 == UInt8(ascii: ".") && self == .semicolons ? UInt8(ascii: ",") : $0 }
        // Excel takes no zone, and with a fraction it shows only the minutes and seconds. The fraction has a column.
        case .date(let date): return date.utf8.prefix(19).map { $0 == UInt8(ascii: "T") ? UInt8(ascii: " ") : $0 }
        }
    }

    private static func quoted(_ text: String) -> [UInt8] {
        var bytes = [quote]
        for byte in text.utf8 {
            if byte == quote { bytes.append(quote) }
            bytes.append(byte)
        }
        bytes.append(quote)
        return bytes
    }
}
