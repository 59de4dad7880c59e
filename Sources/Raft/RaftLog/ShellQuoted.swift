extension String {
    /// The text as one word of a shell command. Adds quotes only if they are needed.
    package var shellQuoted: String {
        let isPlain = allSatisfy { $0.isLetter || $0.isNumber || "/._-+:,=".contains($0) }
        if isPlain, !isEmpty, first != "=" { return self }
        return "'" + split(separator: "'", omittingEmptySubsequences: false).joined(separator: #"'\''"#) + "'"
    }
}
