import Foundation

/// A database in the memory of the system's SQLite. The library is loaded at run time, so that the package does not
/// depend on it.
final class Database: @unchecked Sendable {
    // SAFETY: the connection is opened with SQLITE_OPEN_FULLMUTEX, so SQLite serializes its calls.
    private typealias Handle = OpaquePointer?
    private typealias Bytes = UnsafeMutableRawPointer
    private typealias Text = UnsafePointer<CChar>

    private struct Library {
        let open: @convention(c) (Text, UnsafeMutablePointer<Handle>, Int32, Text?) -> Int32 = load("open_v2")
        let close: @convention(c) (Handle) -> Int32 = load("close")
        let prepare: @convention(c) (Handle, Text, Int32, UnsafeMutablePointer<Handle>, Int) -> Int32 = load(
            "prepare_v2"
        )
        let bind: @convention(c) (Handle, Int32, Int64) -> Int32 = load("bind_int64")
        let step: @convention(c) (Handle) -> Int32 = load("step")
        let column: @convention(c) (Handle, Int32) -> Int64 = load("column_int64")
        let finalize: @convention(c) (Handle) -> Int32 = load("finalize")
        let serialize: @convention(c) (Handle, Text, UnsafeMutablePointer<Int64>, UInt32) -> Bytes = load("serialize")
        let deserialize: @convention(c) (Handle, Text, Bytes, Int64, Int64, UInt32) -> Int32 = load("deserialize")
        let allocate: @convention(c) (UInt64) -> Bytes = load("malloc64")
        let free: @convention(c) (Bytes) -> Void = load("free")

        private static func load<Function>(_ name: String) -> Function {
            guard let library = dlopen("libsqlite3.so.0", RTLD_NOW) ?? dlopen("libsqlite3.dylib", RTLD_NOW),
                let symbol = dlsym(library, "sqlite3_" + name)
            else { fatalError("SQLite's library is missing. On Debian, install libsqlite3-0.") }
            // SAFETY: each caller has the function's signature from sqlite3.h.
            return unsafeBitCast(symbol, to: Function.self)
        }
    }

    private static let sqlite = Library()
    private var connection: Handle = nil

    init() {
        // SQLITE_OPEN_READWRITE, SQLITE_OPEN_CREATE and SQLITE_OPEN_FULLMUTEX.
        let code = Self.sqlite.open(":memory:", &connection, 0x10006, nil)
        precondition(code == 0, "SQLite cannot open a database")
    }

    deinit { _ = Self.sqlite.close(connection) }

    /// Returns the first column of the first row, or 0.
    @discardableResult
    func run(_ text: String, _ values: Int...) -> Int {
        var statement: Handle = nil
        let prepared = Self.sqlite.prepare(connection, text, -1, &statement, 0)
        precondition(prepared == 0, "SQLite refuses: \(text)")
        defer { _ = Self.sqlite.finalize(statement) }
        for (place, value) in values.enumerated() { _ = Self.sqlite.bind(statement, Int32(place + 1), Int64(value)) }
        let code = Self.sqlite.step(statement)
        // SQLITE_ROW and SQLITE_DONE.
        precondition(code == 100 || code == 101, "SQLite fails with code \(code)")
        return code == 100 ? Int(Self.sqlite.column(statement, 0)) : 0
    }

    func serialized() -> [UInt8] {
        var size: Int64 = 0
        // SAFETY: SQLite returns `size` bytes, which the caller frees.
        let bytes = Self.sqlite.serialize(connection, "main", &size, 0)
        defer { Self.sqlite.free(bytes) }
        return Array(UnsafeRawBufferPointer(start: bytes, count: Int(size)))
    }

    func replaceContent(with bytes: [UInt8]) {
        // SAFETY: with SQLITE_DESERIALIZE_FREEONCLOSE and _RESIZEABLE, SQLite owns this memory.
        let memory = Self.sqlite.allocate(UInt64(bytes.count))
        memory.copyMemory(from: bytes, byteCount: bytes.count)
        let code = Self.sqlite.deserialize(connection, "main", memory, Int64(bytes.count), Int64(bytes.count), 3)
        precondition(code == 0, "SQLite fails with code \(code)")
    }

    func copy() -> Database {
        let copy = Database()
        copy.replaceContent(with: serialized())
        return copy
    }
}
