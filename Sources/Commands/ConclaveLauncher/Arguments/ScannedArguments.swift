import ConclaveText

/// Arguments split into options and words. The values are not interpreted yet.
package struct ScannedArguments: Equatable {
    /// Values by option name. Empty for an option without a value.
    package private(set) var values: [String: String] = [:]
    /// All values of the options that may be given several times.
    package private(set) var repeatedValues: [String: [String]] = [:]
    /// The arguments that are not options, in order.
    package private(set) var words: [String] = []
    package let subcommand: ProgramSubcommand

    /// Splits arguments into options and words.
    ///
    /// `--name value`, `--name=value` and `-n value` are options. `--` ends the options.
    /// - Parameter wordsEndOptions: the first word ends the options, because the rest is a command for the server.
    /// - Throws: for an unknown option, a missing or unexpected value, and an option that is given twice.
    init(_ arguments: [String], subcommand: ProgramSubcommand, wordsEndOptions: Bool = false) throws(UsageError) {
        self.subcommand = subcommand
        var rest = arguments[...]
        while let argument = rest.popFirst() {
            if argument == "--" {
                words += rest
                return
            }
            guard argument.hasPrefix("-"), argument.count > 1 else {
                words.append(argument)
                if wordsEndOptions {
                    words += rest
                    return
                }
                continue
            }
            try requireHost(after: argument, next: rest.first, among: arguments)
            try scanOption(argument, rest: &rest)
        }
    }

    /// A script's `-h $HOST` loses its word if the variable is not set. The help's exit code would hide that.
    private func requireHost(after argument: String, next: String?, among arguments: [String]) throws(UsageError) {
        if arguments.count == 2, subcommand.nestedSubcommands.contains(arguments[0]) { return }
        guard argument == "-h", next.map(looksLikeOption) != false, arguments.count > 1,
            subcommand.options.contains(where: { $0.name == "--host" && $0.matches("-h") })
        else { return }
        throw UsageError(message: "-h needs a value: --host HOST. For the help, pass --help", subcommand: subcommand)
    }

    private mutating func scanOption(_ argument: String, rest: inout ArraySlice<String>) throws(UsageError) {
        let parts = argument.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        let hasWord = parts.count == 2 || rest.first.map(looksLikeOption) == false
        let option = try option(named: parts[0], hasWord: hasWord)
        guard values[option.name] == nil || option.isRepeatable else {
            throw UsageError(message: "\(option.name) is given twice", subcommand: subcommand)
        }
        guard let placeholder = option.placeholder else {
            guard parts.count == 1 else {
                throw UsageError(
                    message: "\(option.name) takes no value: leave out '=\(parts[1])'",
                    subcommand: subcommand
                )
            }
            values[option.name] = ""
            return
        }
        var value: String
        if parts.count == 2 {
            value = String(parts[1])
        } else if let next = rest.first, !looksLikeOption(next) {
            value = rest.removeFirst()
        } else {
            throw UsageError(
                message: "\(parts[0]) needs a value: \(option.name) \(placeholder)",
                subcommand: subcommand
            )
        }
        guard !value.isEmpty else {
            throw UsageError(message: "\(option.name) needs a value that is not empty", subcommand: subcommand)
        }
        while let next = rest.first, continues(value, of: option, with: next) { value += " " + rest.removeFirst() }
        values[option.name] = value
        if option.isRepeatable { repeatedValues[option.name, default: []].append(value) }
    }

    /// `-h` before a word never means the help, whose exit code would tell a script that the subcommand has succeeded.
    private func option(named name: Substring, hasWord: Bool) throws(UsageError) -> OptionSpec {
        let matches = subcommand.options.filter { $0.matches(name) }
        guard let option = matches.first(where: { ($0.placeholder != nil) == hasWord }) ?? matches.first else {
            throw unknown(name)
        }
        guard name == "-h", hasWord, option.placeholder == nil else { return option }
        let advice = subcommand.options.contains { $0.name == "--host" } ? "pass --host HOST" : "leave it out"
        throw UsageError(message: "'\(subcommand.rawValue)' has no option -h HOST: \(advice)", subcommand: subcommand)
    }

    /// The shell splits `--memory 1 GB` and `--peers 1=a:1, 2=b:1` at their spaces.
    private func continues(_ value: String, of option: OptionSpec, with next: String) -> Bool {
        if looksLikeOption(next) { return false }
        guard option.placeholder == "LIST" else {
            return option.hasUnit && Quantity(value)?.unit == "" && Quantity.isUnit(next)
        }
        guard option.name == "--endpoints" else { return true }
        // These subcommands have arguments of their own, and an address may follow the id of 'add'.
        return next.hasPrefix(",")
            || (value.hasSuffix(",") && next.contains(":") && !(subcommand == .add && words.count == 1))
    }

    /// A dash followed by a digit is a negative number. The range check has a better message for it.
    private func looksLikeOption(_ text: String) -> Bool {
        text.hasPrefix("-") && text.count > 1 && !text.dropFirst().first!.isNumber
    }

    private func unknown(_ name: Substring) -> UsageError {
        let known = subcommand.options.map(\.name)
        let hint = closestSpelling(to: String(name), among: known).map { ": did you mean \($0)?" } ?? ""
        return UsageError(message: "'\(subcommand.rawValue)' has no option \(name)\(hint)", subcommand: subcommand)
    }

    package func has(_ option: String) -> Bool { values[option] != nil }

    func required(_ option: String) throws(UsageError) -> String {
        guard let value = values[option] else {
            let placeholder = subcommand.options.first { $0.name == option }?.placeholder ?? ""
            throw UsageError(message: "'\(subcommand.rawValue)' needs \(option) \(placeholder)", subcommand: subcommand)
        }
        return value
    }

    package func integer(_ option: String, in range: ClosedRange<Int>) throws(UsageError) -> Int? {
        guard let text = values[option] else { return nil }
        return try parseInteger(text, in: range, what: option, subcommand: subcommand)
    }

    /// A time such as `150ms` or `1.5s`, as a whole number of `unit`, which is also the unit of a bare number.
    package func time(_ option: String, unit: TimeUnit, in range: ClosedRange<Int>) throws(UsageError) -> Int? {
        guard let text = values[option] else { return nil }
        let milliseconds = Quantity(text)?.milliseconds(defaultUnit: unit.rawValue)
        let factor = unit == .seconds ? 1000 : 1
        if let milliseconds, milliseconds.isMultiple(of: factor), range.contains(milliseconds / factor) {
            return milliseconds / factor
        }
        let isWhole = milliseconds?.isMultiple(of: factor) == true || Int(text) != nil
        let fault = isWhole ? "is out of range" : "is not a time in whole \(unit.rawValue), such as 2s"
        let bounds = "from \(range.lowerBound) to \(range.upperBound) \(unit.rawValue)"
        throw UsageError(message: "\(option): '\(text)' \(fault); use one \(bounds)", subcommand: subcommand)
    }

    package enum TimeUnit: String { case milliseconds, seconds }

    /// A whole number, with or without a percent sign.
    func percent(_ option: String, in range: ClosedRange<Int>) throws(UsageError) -> Int? {
        guard let text = values[option]?.trimmed else { return nil }
        return try parseInteger(
            text.dropLast(text.hasSuffix("%") ? 1 : 0),
            in: range,
            what: option,
            subcommand: subcommand
        )
    }

    /// The items between commas or spaces, of which there is at least one. Spaces around `=` do not separate items.
    package func list(_ option: String) throws(UsageError) -> [String]? {
        guard let text = values[option] else { return nil }
        let joined = text.split(separator: "=", omittingEmptySubsequences: false).map { String($0).trimmed }
        let items = joined.joined(separator: "=").replacing(",", with: " ").words
        guard !items.isEmpty else {
            throw UsageError(message: "\(option) needs a list that is not empty", subcommand: subcommand)
        }
        return items
    }

    /// A number of bytes, such as `400mb`. Nil if the option is not given.
    func size(_ option: String, in range: ClosedRange<Int>) throws(UsageError) -> Int? {
        guard let text = values[option] else { return nil }
        guard let bytes = parseSize(text), range.contains(bytes) else {
            let fault = parseSize(text) == nil ? "is not a size, such as 400mb" : "is out of range"
            let bounds = "from \(sizeText(range.lowerBound)) to \(sizeText(range.upperBound))"
            throw UsageError(message: "\(option): '\(text)' \(fault); use one \(bounds)", subcommand: subcommand)
        }
        return bytes
    }
}

/// Parses a decimal number within a range. Error messages begin with `what`.
package func parseInteger(
    _ text: some StringProtocol,
    in range: ClosedRange<Int>,
    what: String,
    subcommand: ProgramSubcommand
) throws(UsageError) -> Int {
    // 10,000 and 10_000 are numbers, but 1,5 is not.
    let groups = String(text).trimmed.split(omittingEmptySubsequences: false) { $0 == "," || $0 == "_" }
    let isGrouped = (1...3).contains(groups[0].count) && groups.dropFirst().allSatisfy { $0.count == 3 }
    let parsed = groups.count == 1 || isGrouped ? Int(groups.joined()) : nil
    guard let number = parsed, range.contains(number) else {
        let fault = parsed == nil ? "is not a whole number" : "is out of range"
        throw UsageError(
            message: "\(what): '\(text)' \(fault); use one from \(range.lowerBound) to \(range.upperBound)",
            subcommand: subcommand
        )
    }
    return number
}

/// The nearest candidate by Levenshtein distance: at most two edits, and fewer than half the word's length.
package func closestSpelling(to word: String, among candidates: [String]) -> String? {
    let longest = 40
    guard word.count <= longest else { return nil }
    let ranked = candidates.map { (candidate: $0, distance: editDistance(word, $0)) }
    guard let best = ranked.min(by: { $0.distance < $1.distance }) else { return nil }
    return best.distance <= 2 && best.distance * 2 < word.count ? best.candidate : nil
}

private func editDistance(_ a: String, _ b: String) -> Int {
    let b = Array(b)
    var row = Array(0...b.count)
    for (i, x) in a.enumerated() {
        var diagonal = row[0]
        row[0] = i + 1
        for (j, y) in b.enumerated() {
            let substituted = diagonal + (x == y ? 0 : 1)
            diagonal = row[j + 1]
            row[j + 1] = min(substituted, row[j] + 1, row[j + 1] + 1)
        }
    }
    return row[b.count]
}
