/// Which texts a spreadsheet would turn into something else. Quotes do not prevent that, but an apostrophe does.
enum SheetText {
    private static let formulaSigns = Set("=+-@＝＋－＠".unicodeScalars)
    /// With the apostrophe itself, so that a program can remove the first one from each cell.
    private static let formulaStarts = formulaSigns.union("'\t\r\n".unicodeScalars)
    private static let signsOfValues = Set(".,:/-+()%'’".unicodeScalars)

    // The words of English, German, French, Spanish, Italian, Portuguese and Dutch.
    private static let booleans = words("true false wahr falsch vrai faux verdadero falso vero verdadeiro waar onwaar")
    private static let unitsOfValues = words("e t z a p am pm usd eur gbp chf kr r rs zł kč ft 年 月 日")
    /// Each also counts with only its first three or more letters.
    private static let namesInDates = words(
        """
        monday tuesday wednesday thursday friday saturday sunday
        january february march april may june july august september october november december
        märz mrz mai juni juli oktober dezember janvier février mars avril juin juillet août septembre octobre novembre
        décembre enero febrero marzo abril mayo junio julio agosto septiembre octubre noviembre diciembre gennaio
        febbraio aprile maggio giugno luglio settembre ottobre dicembre janeiro fevereiro março maio junho julho
        setembro outubro novembro dezembro januari februari maart mrt mei augustus
        """
    )
    private static let wordsOfValues = unitsOfValues.union(
        namesInDates.flatMap { name in (3...name.count).map { String(name.prefix($0)) } }
    )

    static func needsApostrophe(_ text: String) -> Bool {
        let scalars = text.unicodeScalars
        guard let first = scalars.first(where: { formulaStarts.contains($0) || !isBlank($0) }) else { return false }
        if formulaStarts.contains(first) { return true }
        if first == "#" { return ["!", "?", "/A"].contains { text.uppercased().hasSuffix($0) } }
        guard scalars.contains(where: isDigit) else {
            return booleans.contains(String(text.filter { !$0.isWhitespace }).lowercased())
        }
        return mayBeValue(text)
    }

    /// Whether a formula begins after a line break or `separator`. A spreadsheet that expects this separator where the
    /// file has another one ignores the quotes, and splits the text there.
    static func hasFormula(_ text: String, after separator: Unicode.Scalar) -> Bool {
        var beginsCell = false
        for scalar in text.unicodeScalars {
            if beginsCell, formulaSigns.contains(scalar) { return true }
            let endsCell = scalar == separator || scalar == "\r" || scalar == "\n"
            beginsCell = endsCell || beginsCell && (scalar == "\"" || isBlank(scalar))
        }
        return false
    }

    /// Whether a text with a digit has only what numbers, amounts, dates and times have.
    private static func mayBeValue(_ text: String) -> Bool {
        let scalars = text.lowercased().unicodeScalars
        let hasOnlyTheirSigns = scalars.allSatisfy {
            $0.properties.isAlphabetic || isDigit($0) || isBlank($0) || signsOfValues.contains($0)
                || $0.properties.generalCategory == .currencySymbol
        }
        return hasOnlyTheirSigns
            && scalars.split { !$0.properties.isAlphabetic }.allSatisfy { wordsOfValues.contains(String($0)) }
    }

    private static func isDigit(_ scalar: Unicode.Scalar) -> Bool {
        scalar.properties.generalCategory == .decimalNumber
    }

    /// A spreadsheet may skip it.
    private static func isBlank(_ scalar: Unicode.Scalar) -> Bool {
        scalar.properties.isWhitespace || [.control, .format].contains(scalar.properties.generalCategory)
    }

    private static func words(_ list: String) -> Set<String> {
        Set(list.split(whereSeparator: \.isWhitespace).map(String.init))
    }
}
