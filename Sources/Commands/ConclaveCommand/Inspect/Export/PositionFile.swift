import ConclaveAdmin
import ConclaveProgram
import ConclaveSystem
import ConclaveText

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Where the next export of a kind continues. With another filter, it would miss the keys that have not changed.
struct PositionFile: Codable, Equatable {
    private enum CodingKeys: String, CodingKey { case kind, conditions = "where", position }

    private static let limits = TextLimits(lineBytes: 1 << 20, fileBytes: 1 << 20)
    private static let advice = "To export all states and get a new position, add --begin"

    let kind: String
    let conditions: [String]
    let position: String

    /// The position in a file that an export of the same kind and conditions has saved.
    static func position(at path: String, kind: String, conditions: [String]) throws(CommandFailure) -> String {
        guard FileSystem.exists(path) else {
            throw CommandFailure(code: .ioError, message: "\(path.printable) does not exist. \(advice)")
        }
        guard let saved = try read(path) else {
            throw CommandFailure(code: .dataError, message: "\(path.printable) is no position of an export. \(advice)")
        }
        guard saved.kind == kind, Set(saved.conditions) == Set(conditions) else {
            let filter = saved.conditions.map { " --where '\($0)'" }.joined()
            let problem = "\(path) is the position of: export \(saved.kind)\(filter)".printable(limitBytes: 1000)
            throw CommandFailure(code: .dataError, message: "\(problem)\n\(advice)")
        }
        return saved.position
    }

    /// Refuses to take a mistyped name for a position, which would replace that file.
    static func requireReplaceable(_ path: String) throws(CommandFailure) {
        guard let status = try? FileStatus(of: path), status.sizeBytes > 0, (try? read(path)) == nil else { return }
        let message = "\(path.printable) is no position of an export. Remove it, or choose another name"
        throw CommandFailure(code: .dataError, message: message)
    }

    var bytes: [UInt8] {
        let list = conditions.map(\.jsonQuoted).joined(separator: ",")
        return Array(#"{"kind":\#(kind.jsonQuoted),"where":[\#(list)],"position":\#(position.jsonQuoted)}\#n"#.utf8)
    }

    private static func read(_ path: String) throws(CommandFailure) -> Self? {
        let bytes = try InputFile(path).parse(limits) { Array($0.map(\.bytes).joined(separator: [UInt8(ascii: "\n")])) }
        return try? JSONDecoder().decode(Self.self, from: Data(bytes))
    }
}
