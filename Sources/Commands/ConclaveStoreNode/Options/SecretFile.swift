package import ConclaveNet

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

    /// The shell command that creates such a file.
    package static func recipe(_ name: String) -> String { "(umask 077; head -c 24 /dev/urandom | base64 > \(name))" }
}
