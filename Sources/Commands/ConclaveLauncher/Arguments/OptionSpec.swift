/// One option of a subcommand. The parser and the help text both use this value, so they always agree.
struct OptionSpec: Equatable {
    /// With dashes, such as `--port`. Parsed values are stored under this name.
    var name: String
    /// Such as `-p`.
    var short: String?
    /// The name of the value in the help, such as `PORT`. Nil for an option without a value.
    var placeholder: String?
    var help: String
    /// Whether it may be given several times.
    var isRepeatable = false

    /// Whether the value is a size or a time.
    var hasUnit: Bool {
        ["SIZE", "MS"].contains(placeholder) || ["--seconds", "--minutes", "--allowed-gap"].contains(name)
    }

    func matches(_ text: some StringProtocol) -> Bool {
        if let short, text == short { return true }
        return text == name
    }

    /// `-p, --port PORT`
    var synopsis: String {
        let names = short.map { "\($0), \(name)" } ?? name
        return placeholder.map { "\(names) \($0)" } ?? names
    }
}

/// Invalid arguments. The message says what to do instead.
package struct UsageError: Error, Equatable {
    var message: String
    /// The subcommand whose help the message refers to. Nil means the overview.
    var subcommand: ProgramSubcommand?

    package init(message: String, subcommand: ProgramSubcommand? = nil) {
        self.message = message
        self.subcommand = subcommand
    }

    var description: String {
        let help = subcommand.map { "conclave \($0.rawValue) --help" } ?? "conclave --help"
        return "conclave: \(message)\nRun '\(help)' for the details."
    }
}
