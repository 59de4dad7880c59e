package import ConclaveNet
import ConclaveText

/// A secret and the file that it came from. Secrets are never arguments, because all users of a machine can list those.
package struct SecretFile: Equatable {
    package static let maximumSizeBytes = 512

    package let path: String
    /// The file's contents without trailing newlines.
    package let secret: Secret
    let isReadableByAll: Bool

    package init(path: String, secret: Secret, isReadableByAll: Bool) {
        self.path = path
        self.secret = secret
        self.isReadableByAll = isReadableByAll
    }

    /// Nil unless the file has bytes that its author may not see. Such bytes stay part of the secret: without them, a
    /// restarted server would lock out the servers and clients that use the same file.
    package var warning: String? {
        guard !isPlainLine else { return nil }
        return "\(path) is not one line of visible UTF-8 without spaces or quotes around it. All its bytes are part "
            + "of the secret, so the visible text alone is refused. If you did not intend this, correct the file on "
            + "all machines"
    }

    private var isPlainLine: Bool {
        guard let text = String(validating: secret.revealed, as: UTF8.self) else { return false }
        let scalars = text.unicodeScalars
        let isQuoted = scalars.count > 1 && scalars.first == scalars.last && ["\"", "'"].contains(scalars.first)
        let isVisible = !scalars.contains { $0 != "\t" && [.control, .format].contains($0.properties.generalCategory) }
        return isVisible && !isQuoted && text.trimmed == text
    }

    /// The shell command that creates such a file.
    package static func recipe(_ name: String) -> String { "(umask 077; head -c 24 /dev/urandom | base64 > \(name))" }
}
