import Conclave
import ConclaveCluster
import ConclaveHTTP
import ConclaveNet
import ConclavePageAssets

/// Maps a request to its response.
struct InspectorService: HTTPService {
    let program: InspectedProgram
    let password: Secret?
    var publicAddress: PublicAddress?

    func answer(_ request: HTTPRequest, isFromLoopback: Bool, to client: HTTPConnection.Client) throws(HTTPRefusal)
        -> HTTPConnection.Answer
    {
        if let response = publicAddress?.redirection(of: request) { return .now(response) }
        let question = try question(in: request, isFromLoopback: isFromLoopback)
        if let response = program.immediateResponse(to: question) { return .now(response) }
        if case .holdBackup(let request) = question { return try program.holdBackup(request) }
        return .task { await program.response(to: question) }
    }

    func bodyLimit(for head: HTTPRequest, isFromLoopback: Bool) throws(HTTPRefusal) -> Int {
        guard case .repair(let repair) = try question(in: head, isFromLoopback: isFromLoopback), repair.takesBody else {
            return HTTPParser.maximumBodyBytes
        }
        return RepairQuestion.maximumBodyBytes
    }

    private func question(in request: HTTPRequest, isFromLoopback: Bool) throws(HTTPRefusal) -> Question {
        let question = try Question(
            publicAddress?.asDirect(request) ?? request,
            isFromLoopback: isFromLoopback,
            password: password,
            allowsChanges: program.allowsChanges
        )
        guard password != nil || !question.needsPassword else { throw .forbidden(InspectedProgram.noPasswordText) }
        return question
    }
}

/// What an allowed request asks for.
enum Question: Equatable, Sendable {
    static let maximumRows = 1000

    case file(HTTPResponse)
    case liveness
    case readiness
    case metrics
    case status
    case actors(ActorTree.Selection)
    case history
    case kinds
    case keys(kind: KindName, prefix: String, after: String?, limit: Int)
    case key(String, kind: KindName, after: InboxCursor?, limit: Int)
    case search(SearchQuestion)
    case setAside(after: UInt64, limit: Int)
    case jobs(after: String, limit: Int)
    case intervene(Intervention)
    case repair(RepairQuestion)
    case holdBackup(request: String)

    /// Whether the answer may have keys, states or messages. Each user of the machine can reach loopback.
    var needsPassword: Bool {
        switch self {
        case .file, .liveness, .readiness, .metrics, .status, .actors, .history, .kinds: false
        case .keys, .key, .search, .setAside, .jobs, .intervene, .repair, .holdBackup: true
        }
    }

    init(_ request: HTTPRequest, isFromLoopback: Bool, password: Secret?, allowsChanges: Bool) throws(HTTPRefusal) {
        try request.checkReferer()
        try request.checkAccess(isFromLoopback: isFromLoopback, password: password, otherwise: .needsPassword)
        if let repair = try RepairQuestion(request, allowsChanges: allowsChanges) {
            self = .repair(repair)
        } else if let intervention = try Intervention(request, allowsChanges: allowsChanges) {
            self = .intervene(intervention)
        } else if request.path == "/api/backup-hold" {
            try request.require(.post)
            self = .holdBackup(request: try HTTPQuery(request.query, allowed: ["request"]).required("request"))
        } else {
            self = try Self.reading(request)
            try request.require(.get)
        }
    }

    private static func reading(_ request: HTTPRequest) throws(HTTPRefusal) -> Self {
        func page(_ others: String...) throws(HTTPRefusal) -> (query: HTTPQuery, limit: Int) {
            let query = try HTTPQuery(request.query, allowed: others + ["after", "limit"])
            return (query, try query.number("limit", in: 1...maximumRows) ?? 100)
        }
        if let search = try SearchQuestion(request) { return .search(search) }
        switch request.path {
        case "/livez": return .liveness
        case "/readyz": return .readiness
        case "/metrics": return .metrics
        case "/api/status", "/api/kinds":
            _ = try HTTPQuery(request.query, allowed: [])
            return request.path == "/api/status" ? .status : .kinds
        case "/api/history":
            _ = try HTTPQuery(request.query, allowed: [])
            return .history
        case "/api/actors":
            let (query, limit) = try page("under", "depth", "toggled", "library", "search", "sort")
            return .actors(try ActorTree.Selection(query, limit: limit))
        case "/api/keys":
            let (query, limit) = try page("kind", "job", "prefix")
            let kind = try query.kind()
            return .keys(kind: kind, prefix: query["prefix"] ?? "", after: query["after"], limit: limit)
        case "/api/key":
            let (query, limit) = try page("kind", "job", "key")
            let cursor = query["after"].flatMap { InboxCursor(text: $0) }
            guard cursor != nil || query["after"] == nil else {
                throw .badRequest("The parameter 'after' must be the 'next' of the previous page.")
            }
            return .key(try query.required("key"), kind: try query.kind(), after: cursor, limit: limit)
        case "/api/set-aside":
            let (query, limit) = try page()
            return .setAside(after: UInt64(try query.number("after", in: 0...Int.max) ?? 0), limit: limit)
        case "/api/jobs":
            let (query, limit) = try page()
            return .jobs(after: query["after"] ?? "", limit: limit)
        default:
            // SAFETY: the pointer is to a constant that ends with a zero byte.
            guard let text = conclave_inspector_asset(request.path) else { throw .unknownPath }
            return .file(HTTPResponse(file: request.path, text: text))
        }
    }
}

extension HTTPQuery {
    func kind() throws(HTTPRefusal) -> KindName {
        guard let job = self["job"] else { return KindName(try required("kind"), isJob: false) }
        guard self["kind"] == nil else { throw .badRequest("Pass either 'kind' or 'job'.") }
        return KindName(job, isJob: true)
    }
}

extension HTTPRefusal {
    static let needsPassword = unauthorized("Send the inspector's password, with any user name.")
    static let readOnly = forbidden("This inspector only reads. Start it with a password and 'allowsChanges: true'.")
    static let noCluster = notFound("This inspector has no cluster. Pass one to 'Inspector.start'.")
}
