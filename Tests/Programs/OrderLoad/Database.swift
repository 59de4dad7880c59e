import Foundation

/// The system's SQLite, loaded at run time, so that the package does not depend on it.
private final class SQLite {
    typealias Handle = OpaquePointer?

    private let step: @convention(c) (Handle) -> Int32 = function("step")
    private let reset: @convention(c) (Handle) -> Int32 = function("reset")
    private let bind: @convention(c) (Handle, Int32, UnsafePointer<CChar>, Int32, Int) -> Int32 = function("bind_text")
    private let blob: @convention(c) (Handle, Int32) -> UnsafeRawPointer = function("column_blob")
    private let size: @convention(c) (Handle, Int32) -> Int32 = function("column_bytes")
    private var connection: Handle = nil

    init(_ path: String) {
        let open: @convention(c) (UnsafePointer<CChar>, UnsafeMutablePointer<Handle>) -> Int32 = Self.function("open")
        precondition(open(path, &connection) == 0, "SQLite cannot open \(path)")
    }

    func prepare(_ text: String) -> Handle {
        let prepare: @convention(c) (Handle, UnsafePointer<CChar>, Int32, UnsafeMutablePointer<Handle>, Int) -> Int32 =
            Self.function("prepare_v2")
        var statement: Handle = nil
        precondition(prepare(connection, text, -1, &statement, 0) == 0, "SQLite refuses: \(text)")
        return statement
    }

    /// Returns the first column of each row.
    @discardableResult
    func run(_ statement: Handle, _ values: String...) -> [Data] {
        defer { _ = reset(statement) }
        for (place, value) in values.enumerated() {
            // SAFETY: with -1, SQLite copies the text.
            precondition(bind(statement, Int32(place + 1), value, Int32(value.utf8.count), -1) == 0)
        }
        var rows: [Data] = []
        while case let code = step(statement), code != 101 {
            precondition(code == 100, "SQLite fails with code \(code)")
            rows.append(Data(bytes: blob(statement, 0), count: Int(size(statement, 0))))
        }
        return rows
    }

    private static func function<Function>(_ name: String) -> Function {
        guard let library = dlopen("libsqlite3.so.0", RTLD_NOW) ?? dlopen("libsqlite3.dylib", RTLD_NOW),
            let symbol = dlsym(library, "sqlite3_" + name)
        else {
            print("SQLite's library is missing. On Debian, install libsqlite3-0.")
            exit(3)
        }
        // SAFETY: each caller has the function's signature from sqlite3.h.
        return unsafeBitCast(symbol, to: Function.self)
    }
}

/// Orders in a JSON column. It syncs each commit, and may keep all its pages in memory.
actor Database {
    typealias Row = Order<Plain>

    private let sqlite: SQLite
    private let select, selectLatest, upsert, begin, commit: SQLite.Handle
    private let encoder = JSONEncoder()
    private let decoder = JSONDecoder()
    private var waiting: [CheckedContinuation<Void, Never>] = []

    init(_ path: String) {
        let sqlite = SQLite(path)
        for text in ["journal_mode=wal", "synchronous=full", "cache_size=-1000000"] {
            sqlite.run(sqlite.prepare("pragma " + text))
        }
        sqlite.run(sqlite.prepare("create table o(k primary key, v)"))
        select = sqlite.prepare("select v from o where k=?")
        selectLatest = sqlite.prepare("select v from o where v->>'customer'=? order by v->>'placed' desc limit 20")
        upsert = sqlite.prepare("insert into o values(?,?) on conflict(k) do update set v=excluded.v")
        begin = sqlite.prepare("begin")
        commit = sqlite.prepare("commit")
        self.sqlite = sqlite
    }

    func fill(_ count: Int, lines: Int) throws {
        sqlite.run(begin)
        for number in 0..<count { try write(Row(number: number, lines: lines), "\(number)") }
        sqlite.run(commit)
    }

    func addIndex() {
        sqlite.run(sqlite.prepare("create index c on o(v->>'customer', v->>'placed')"))
        sqlite.run(sqlite.prepare("pragma wal_checkpoint(truncate)"))
        // This fails unless the index fits the query.
        _ = sqlite.prepare("select v from o indexed by c where v->>'customer'=? order by v->>'placed' desc limit 20")
    }

    func read(_ key: String) throws -> Row { try decoder.decode(Row.self, from: sqlite.run(select, key)[0]) }

    func latest(of customer: String) throws -> [Row] {
        try sqlite.run(selectLatest, customer).map { try decoder.decode(Row.self, from: $0) }
    }

    func change(_ key: String) throws -> Int {
        var order = try read(key)
        let changes = order.change()
        try write(order, key)
        return changes
    }

    /// One transaction takes all writers that wait for this actor.
    func changeInGroup(_ key: String) async throws -> Int {
        if waiting.isEmpty {
            sqlite.run(begin)
            Task {
                sqlite.run(commit)
                for writer in exchange(&waiting, with: []) { writer.resume() }
            }
        }
        let changes = try change(key)
        await withCheckedContinuation { waiting.append($0) }
        return changes
    }

    private func write(_ order: Row, _ key: String) throws {
        sqlite.run(upsert, key, String(decoding: try encoder.encode(order), as: UTF8.self))
    }
}
