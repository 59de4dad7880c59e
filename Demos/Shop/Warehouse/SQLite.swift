import Foundation

/// A connection of the system's SQLite. The library is loaded at run time, so that the package does not depend on it.
final class SQLite {
    struct Failure: Error, CustomStringConvertible { let description: String }

    private typealias Handle = OpaquePointer?
    private typealias Text = UnsafePointer<CChar>

    // The result codes of sqlite3.h.
    private static let ok: CInt = 0
    private static let row: CInt = 100
    private static let done: CInt = 101
    /// `SQLITE_TRANSIENT`: SQLite copies a bound text.
    private static let transient = -1

    private let close: @convention(c) (Handle) -> CInt
    private let message: @convention(c) (Handle) -> Text
    private let prepare: @convention(c) (Handle, Text, CInt, UnsafeMutablePointer<Handle>, Int) -> CInt
    private let bind: @convention(c) (Handle, CInt, Text?, CInt, Int) -> CInt
    private let step: @convention(c) (Handle) -> CInt
    private let columnCount: @convention(c) (Handle) -> CInt
    private let column: @convention(c) (Handle, CInt) -> Text?
    private let finalize: @convention(c) (Handle) -> CInt
    private var connection: Handle = nil

    init(path: String) throws {
        let files = ["libsqlite3.so.0", "libsqlite3.dylib"]
        guard let library = files.lazy.compactMap({ dlopen($0, RTLD_NOW | RTLD_LOCAL) }).first else {
            throw Failure(description: "SQLite's library is missing. On Debian or Ubuntu, install libsqlite3-0")
        }
        func function<Function>(_ name: String) throws -> Function {
            guard let symbol = dlsym(library, name) else { throw Failure(description: "SQLite lacks \(name)") }
            // SAFETY: each property has the signature from sqlite3.h, and the library is never unloaded.
            return unsafeBitCast(symbol, to: Function.self)
        }
        let open: @convention(c) (Text, UnsafeMutablePointer<Handle>) -> CInt = try function("sqlite3_open")
        close = try function("sqlite3_close")
        message = try function("sqlite3_errmsg")
        prepare = try function("sqlite3_prepare_v2")
        bind = try function("sqlite3_bind_text")
        step = try function("sqlite3_step")
        columnCount = try function("sqlite3_column_count")
        column = try function("sqlite3_column_text")
        finalize = try function("sqlite3_finalize")
        try check(open(path, &connection), doing: "open \(path)")
    }

    deinit { _ = close(connection) }

    /// Runs one statement, and returns its rows. Nil stands for NULL.
    @discardableResult
    func run(_ sql: String, _ values: [String?] = []) throws -> [[String?]] {
        var statement: Handle = nil
        try check(prepare(connection, sql, -1, &statement, 0), doing: sql)
        defer { _ = finalize(statement) }
        for case (let place, let text?) in zip(CInt(1)..., values) {
            try check(bind(statement, place, text, CInt(text.utf8.count), Self.transient), doing: sql)
        }
        var rows: [[String?]] = []
        while case let code = step(statement), code != Self.done {
            try check(code, is: Self.row, doing: sql)
            // SAFETY: each text ends with a zero, and is valid until the next step.
            rows.append((0..<columnCount(statement)).map { column(statement, $0).map { String(cString: $0) } })
        }
        return rows
    }

    func transaction(_ body: () throws -> Void) throws {
        try run("begin immediate")
        do { try body() } catch {
            try run("rollback")
            throw error
        }
        try run("commit")
    }

    private func check(_ code: CInt, is expected: CInt = SQLite.ok, doing action: String) throws {
        guard code != expected else { return }
        throw Failure(description: "SQLite cannot \(action): \(String(cString: message(connection)))")
    }
}
