import Conclave

/// The answer of a server that has thrown an error.
enum ErrorLine {
    private static let prefix = "error: "
    private static let prefixWithoutEffect = "error: [not-done] "

    static func text(of error: any Error) -> String {
        (error.mayHaveTakenEffect ? prefix : prefixWithoutEffect) + "\(error)"
    }

    /// Nil if the line is no error.
    static func reason(of line: String) -> ProcessClusterError.Reason? {
        guard line.utf8.starts(with: prefix.utf8) else { return nil }
        return line.utf8.starts(with: prefixWithoutEffect.utf8) ? .notSent : .unanswered
    }

    static func unmarked(_ line: String) -> String {
        guard reason(of: line) == .notSent else { return line }
        return prefix + String(decoding: line.utf8.dropFirst(prefixWithoutEffect.utf8.count), as: UTF8.self)
    }
}
