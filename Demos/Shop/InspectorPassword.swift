// Without a password, an inspector shows no keys, states or messages.

import ConclaveInspector
import Foundation

/// The file with the password of the shop's inspectors.
struct InspectorPassword: Codable {
    let path: String

    /// Takes the file that `conclave inspect` would use, or else `usualPath`. Creates the file if it is missing.
    init(usualPath: String) throws {
        path = ProcessInfo.processInfo.environment["CONCLAVE_INSPECTOR_PASSWORD_FILE"] ?? usualPath
        guard !FileManager.default.fileExists(atPath: path) else { return }
        let descriptor = open(path, O_WRONLY | O_CREAT | O_EXCL, 0o600)
        guard descriptor >= 0 else { throw CocoaError(.fileWriteUnknown, userInfo: [NSFilePathErrorKey: path]) }
        try FileHandle(fileDescriptor: descriptor, closeOnDealloc: true).write(contentsOf: Data("\(UUID())\n".utf8))
    }

    var advice: String { "Log in with any user name, and the password in \(path)" }

    func read() throws -> Secret {
        Secret(try String(contentsOfFile: path, encoding: .utf8).trimmingCharacters(in: .newlines))
    }
}
