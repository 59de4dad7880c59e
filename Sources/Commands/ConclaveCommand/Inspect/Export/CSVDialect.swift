import ConclaveCluster

/// How cells are written, so that a spreadsheet reads them as what they are.
struct CSVDialect: Equatable {
    static let commas = Self()
    /// What Excel expects in countries with a decimal comma.
    static let semicolons = Self(hasSemicolons: true)

    var hasSemicolons = false
    /// For a database's loader: no apostrophes, and no byte order mark.
    var isRaw = false

    /// A spreadsheet keeps this many digits of a number.
    private static let exactDigits = 15
    private static let quote = UInt8(ascii: "\"")

    var separator: UInt8 { UInt8(ascii: hasSemicolons ? ";" : ",") }

    var otherSeparator: Unicode.Scalar { hasSemicolons ? "," : ";" }

    func bytes(of cell: ExportCell) -> [UInt8] {
        switch cell {
        case .empty: return []
        case .text(let text): return Self.quoted(!isRaw && SheetText.needsApostrophe(text) ? "'" + text : text)
        case .word(let word):
            let digits = word.utf8.drop { $0 == UInt8(ascii: "-") }
            let isWhole = digits.allSatisfy { $0 &- UInt8(ascii: "0") < 10 }
            if !isRaw, isWhole, digits.count > Self.exactDigits { return Self.quoted("'" + word) }
            return word.utf8.map { $0 == UInt8(ascii: ".") && hasSemicolons ? UInt8(ascii: ",") : $0 }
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
