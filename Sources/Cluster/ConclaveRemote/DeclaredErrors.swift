import ConclaveCoding

/// An error of a declared type, as it travels.
package struct EncodedError: Sendable {
    package static let nameLimitBytes = 255
    package static let limitBytes = 16 << 10

    /// The UTF-8 of the name in the declaration.
    package let name: [UInt8]
    package let bytes: [UInt8]

    package init(name: [UInt8], bytes: [UInt8]) {
        self.name = name
        self.bytes = bytes
    }
}

/// The types of errors that keep their type between servers.
///
/// Coding runs the program's code, so the caller must hold no lock.
package struct DeclaredErrors: Sendable {
    private var entries: [(name: [UInt8], type: any (Error & Codable).Type)] = []

    package init() {}

    package var isEmpty: Bool { entries.isEmpty }

    /// Why the declarations cannot be used, if so.
    package var mistake: String? {
        for (index, entry) in entries.enumerated() {
            guard (1...EncodedError.nameLimitBytes).contains(entry.name.count) else {
                return "the name of the error \(entry.type) has 1 to \(EncodedError.nameLimitBytes) bytes"
            }
            if entries[..<index].contains(where: { $0.name == entry.name || $0.type == entry.type }) {
                return "the error \(entry.type) or its name is declared twice. Give each type one name of its own"
            }
        }
        return nil
    }

    package func contains(_ type: any (Error & Codable).Type, as name: String) -> Bool {
        entries.contains { $0.type == type && $0.name.elementsEqual(name.utf8) }
    }

    package mutating func add(_ type: any (Error & Codable).Type, as name: String) {
        entries.append((Array(name.utf8), type))
    }

    /// The error's description, with the error itself if its type is declared and it can be encoded.
    package func pack(_ error: any Error) -> RemoteError {
        var packed = RemoteError(error)
        let type: Any.Type = Swift.type(of: error)
        guard let entry = entries.first(where: { $0.type == type }), let value = error as? any Encodable else {
            return packed
        }
        var bytes: [UInt8] = []
        if (try? WireFormat.encode(value, into: &bytes, limit: EncodedError.limitBytes, context: nil)) != nil {
            packed.original = EncodedError(name: entry.name, bytes: bytes)
        }
        return packed
    }

    /// The original error if this build has declared its name and can read it, or else `error`.
    package func unpack(_ error: RemoteError) -> any Error {
        guard let original = error.original, let entry = entries.first(where: { $0.name == original.name }) else {
            return error
        }
        func read<Failure: Error & Codable>(_ type: Failure.Type) -> (any Error)? {
            try? original.bytes.withUnsafeBytes { try WireFormat.decode(type, from: $0, context: nil) }
        }
        return read(entry.type) ?? error
    }
}
