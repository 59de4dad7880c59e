/// The text as one word of a shell command. Adds quotes only if they are needed.
func shellWord(_ text: String) -> String {
    if text.allSatisfy({ $0.isLetter || $0.isNumber || "/._-+:".contains($0) }) { return text }
    return "'" + text.split(separator: "'", omittingEmptySubsequences: false).joined(separator: #"'\''"#) + "'"
}
