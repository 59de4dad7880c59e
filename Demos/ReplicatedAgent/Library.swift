// The replicated state, and the actions that can be sent to it.

/// The reader of each lent book.
struct Library: AgentState {
    static let version = 0
    static let actions: [any Action<Library>.Type] = [Lend.self, Return.self]

    var readers: [String: String] = [:]

    func answer(_ book: String) -> String { readers[book] ?? "no reader" }
}

struct Lend: Action {
    static let name = "lend"
    let book: String, reader: String

    /// If version 1 added `let dryRun: Bool?`, this would be `dryRun == nil ? 0 : 1`.
    var requiredVersion: Int { 0 }

    func callAsFunction(_ library: inout Library) -> String {
        if let other = library.readers[book] { return "\(book) is with \(other)" }
        library.readers[book] = reader
        return "\(reader) has \(book)"
    }
}

struct Return: Action {
    static let name = "return"
    let book: String

    var requiredVersion: Int { 0 }

    func callAsFunction(_ library: inout Library) -> String {
        library.readers.removeValue(forKey: book).map { "\($0) returned \(book)" } ?? "\(book) was not lent"
    }
}

typealias ReplicatedLibrary = AgentMachine<Library>
