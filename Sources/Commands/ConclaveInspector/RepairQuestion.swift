import ConclaveCluster
import ConclaveHTTP

/// A request that repairs, exports, imports or backs up.
enum RepairQuestion: Equatable, Sendable {
    static let maximumBodyBytes = 4 << 20

    /// The parameters that all changes have. See `DurableRepairs`.
    struct Options: Equatable, Sendable {
        let request: String
        let isDryRun: Bool
        let plan: String?
        let isForced: Bool
        let isPartial: Bool
    }

    /// Where some lines belong.
    struct Upload: Equatable, Sendable {
        let kind: String
        let replaces: Bool
        let firstLine: Int
        let isLast: Bool
    }

    case value(String, kind: KindName)
    case send([UInt8], key: String, kind: String, Options)
    /// Without a revision, the body is what `value` has answered.
    case replace([UInt8], key: String, kind: KindName, revision: String?, Options)
    case delete(String, kind: String, revision: String?, Options)
    case messages(String, kind: String, after: UInt64)
    case drop(String, kind: String, through: UInt64?, Options)
    case remove(KindName, Options)
    /// The body is the previous answer, or empty.
    case migrate([UInt8], kind: String, Options)
    case export(ExportRequest, after: String?)
    /// Each page is from a moment of its own.
    case currentStates(String, after: String?)
    case importPart([UInt8], Upload, Options)
    case backup(request: String)
    case backupPart(Int, offset: Int)

    /// Nil for other paths.
    init?(_ request: HTTPRequest, allowsChanges: Bool) throws(HTTPRefusal) {
        func query(_ method: HTTPRequest.Method, _ names: String...) throws(HTTPRefusal) -> HTTPQuery {
            try request.require(method)
            return try HTTPQuery(request.query, allowed: names)
        }
        switch request.path {
        case "/api/value":
            let query = try query(.get, "kind", "job", "key")
            self = .value(try query.required("key"), kind: try query.kind())
        case "/api/messages":
            let query = try query(.get, "kind", "key", "after")
            let after = UInt64(try query.number("after", in: 0...Int.max) ?? 0)
            self = .messages(try query.required("key"), kind: try query.required("kind"), after: after)
        case "/api/export": self = try Self.export(request)
        case "/api/follow":
            try request.require(.post)
            guard allowsChanges else { throw .readOnlyForFollowing }
            self = try Self.export(request)
        // It changes no data, but another site must not cause snapshots with a GET.
        case "/api/backup": self = .backup(request: try query(.post, "request").required("request"))
        case "/api/backup-part":
            let query = try query(.get, "id", "offset")
            guard let id = try query.number("id", in: 1...Int.max) else {
                throw .badRequest("The parameter 'id' is missing.")
            }
            self = .backupPart(id, offset: try query.number("offset", in: 0...Int.max) ?? 0)
        case "/api/send", "/api/replace", "/api/delete", "/api/drop", "/api/remove", "/api/import", "/api/migrate":
            try request.require(.post)
            guard allowsChanges else { throw .readOnly }
            self = try Self.change(request)
        default: return nil
        }
    }

    private static func export(_ request: HTTPRequest) throws(HTTPRefusal) -> Self {
        let begins = request.path == "/api/follow"
        if !begins { try request.require(.get) }
        let names = ["kind", "after", "where", "table"] + (begins ? [] : ["moment", "position"])
        let query = try HTTPQuery(request.query, allowed: names, repeated: "where")
        var export = ExportRequest(kind: try query.required("kind"))
        export.source = begins ? .firstLoad : query["position"].map { .changes(after: $0) } ?? .copy
        export.isTable = try query.number("table", in: 0...1) == 1
        if !query.repeatedValues.isEmpty {
            let kind = KindName(export.kind, isJob: false)
            do { export.filter = try KeyFilter(kind: kind, conditions: query.repeatedValues) } catch {
                throw HTTPRefusal(error)
            }
        }
        guard try query.number("moment", in: 0...1) == 1 || export != ExportRequest(kind: export.kind) else {
            return .currentStates(export.kind, after: query["after"])
        }
        return .export(export, after: query["after"])
    }

    private static func change(_ request: HTTPRequest) throws(HTTPRefusal) -> Self {
        let names: [String] =
            switch request.path {
            case "/api/send": ["key"]
            case "/api/replace": ["job", "key", "revision"]
            case "/api/delete": ["key", "revision"]
            case "/api/drop": ["key", "through"]
            case "/api/remove": ["job", "force"]
            case "/api/migrate": ["force"]
            default: ["line", "more", "replace", "force", "partial"]
            }
        let query = try HTTPQuery(request.query, allowed: ["kind"] + names + ["request", "dry-run", "plan"])
        let kind = try query.kind()
        let options = Options(
            request: try query.required("request"),
            isDryRun: try query.number("dry-run", in: 0...1) == 1,
            plan: query["plan"],
            isForced: try query.number("force", in: 0...1) == 1,
            isPartial: try query.number("partial", in: 0...1) == 1
        )
        let body = request.bodyBytes
        switch request.path {
        case "/api/send": return .send(body, key: try query.required("key"), kind: kind.name, options)
        case "/api/replace":
            return .replace(body, key: try query.required("key"), kind: kind, revision: query["revision"], options)
        case "/api/delete":
            return .delete(try query.required("key"), kind: kind.name, revision: query["revision"], options)
        case "/api/drop":
            let last = try query.number("through", in: 1...Int.max).map(UInt64.init)
            return .drop(try query.required("key"), kind: kind.name, through: last, options)
        case "/api/remove": return .remove(kind, options)
        case "/api/migrate": return .migrate(body, kind: kind.name, options)
        default:
            let upload = Upload(
                kind: kind.name,
                replaces: try query.number("replace", in: 0...1) == 1,
                firstLine: try query.number("line", in: 1...1 << 40) ?? 1,
                isLast: try query.number("more", in: 0...1) != 1
            )
            return .importPart(body, upload, options)
        }
    }

    var takesBody: Bool {
        switch self {
        case .send, .replace, .importPart, .migrate: true
        default: false
        }
    }

    var isChange: Bool {
        switch self {
        case .send, .replace, .delete, .drop, .remove, .importPart, .migrate: true
        case .value, .messages, .export, .currentStates, .backup, .backupPart: false
        }
    }
}

extension HTTPRefusal {
    fileprivate static let readOnlyForFollowing = forbidden(
        "This inspector only reads. To begin to follow a kind, start it with 'allowsChanges: true'. That writes to the "
            + "log. An export without a position does not."
    )
}
