import Conclave
import ConclaveBytes

#if canImport(FoundationEssentials)
    package import FoundationEssentials
#else
    package import Foundation
#endif

/// JSON has keys that the decoded type does not know.
package struct UnknownKeys: Error, CustomStringConvertible {
    let type: String
    let paths: [String]

    package var description: String {
        """
        \(type) does not know \(paths.prefix(5).map(\.debugDescription).joined(separator: ", ")). If a newer build wrote \
        this data, run that build. If you removed the property, declare it again as an optional
        """
    }
}

/// JSON coding with sorted keys and support for infinity and NaN.
package enum MachineJSON {
    /// Ends JSON whose writer reads all of it back. Stored JSON may lack it.
    private static var wholeMark: UInt8 { UInt8(ascii: "\n") }

    /// Encodes a value for other builds, and marks it if this build reads all of it.
    ///
    /// Throws `LostProperties` if a stored property has no place in its coding.
    ///
    /// - Parameter ifUnreadable: called if this build cannot decode the result. By default, it throws the error.
    static func encodeMarked<Value: Codable>(
        _ value: Value,
        ifUnreadable: (Data, any Error) throws -> Void = { throw $1 }
    ) throws -> Data {
        let data = try encode(value)
        try PropertyCheck.run(on: value, listed: listedAsUnstored) { asked in
            (try? decoder.decode(WatchedForKeys<Value>.self, from: data, configuration: asked))?.value
                ?? (try? decode(Value.self, data))
        }
        if (try? decodeWhole(Value.self, data)) != nil { return data + [wholeMark] }
        do { _ = try decode(Value.self, data) } catch { try ifUnreadable(data, error) }
        return data
    }

    /// Throws unless the data is JSON.
    static func checkSyntax(_ data: Data) throws {
        struct Ignored: Decodable { init(from decoder: any Decoder) {} }
        _ = try decode(Ignored.self, data)
    }

    /// Whether the type asks for its decoder's `userInfo` while it decodes the data, or before it fails to.
    static func usesUserInfo<Value: Decodable>(_ type: Value.Type, _ data: Data) -> Bool {
        (try? decode(UserInfoUse<Value>.self, data))?.isUsed == true
    }

    /// Decodes marked data whole. Other data may have keys that its type dropped when that was still allowed.
    static func decodeMarked<Value: Codable>(_ type: Value.Type, _ data: Data) throws -> Value {
        try data.last == wholeMark ? decodeWhole(type, data) : decode(type, data)
    }

    /// Decodes a value, and throws `UnknownKeys` if that leaves out a part of the input.
    package static func decodeWhole<Value: Codable>(_ type: Value.Type, _ data: Data) throws -> Value {
        let watched = try decode(Watched<Value>.self, data)
        guard !watched.skipped.isEmpty else { return watched.value }
        // A type may write keys that it never reads, such as computed ones.
        let unknown = watched.skipped.subtracting(try decode(Watched<Value>.self, encode(watched.value)).skipped)
        guard unknown.isEmpty else { throw UnknownKeys(type: "\(type)", paths: unknown.sorted()) }
        return watched.value
    }

    package static func encode(_ value: some Encodable) throws -> Data {
        let encoder = JSONEncoder()
        encoder.outputFormatting = .sortedKeys
        encoder.nonConformingFloatEncodingStrategy =
            .convertToString(positiveInfinity: "inf", negativeInfinity: "-inf", nan: "nan")
        return try encoder.encode(value)
    }

    static func decode<Value: Decodable>(_ type: Value.Type, _ data: Data) throws -> Value {
        try decoder.decode(type, from: data)
    }

    private static var decoder: JSONDecoder {
        let decoder = JSONDecoder()
        decoder.nonConformingFloatDecodingStrategy =
            .convertFromString(positiveInfinity: "inf", negativeInfinity: "-inf", nan: "nan")
        return decoder
    }
}
