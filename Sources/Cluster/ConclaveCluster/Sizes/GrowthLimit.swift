import ConclaveClusterState
import ConclaveRaft
import ConclaveText

/// A limit that data grows into. Each value has its own warnings.
enum GrowthLimit: Hashable, Comparable, Sendable {
    case allState
    case stuckInboxes
    case kinds
    case names
    case singletons
    case state(kind: ClusterName)
    case inbox(kind: ClusterName)
    case indexMemory
    case indexEntries(index: Int)
    /// These two are limits that an index has exceeded.
    case discardedIndex(Int)
    case incompleteIndex(Int)
    case job(kind: ClusterName)
    case checkpoint(kind: ClusterName)
    case jobResult(kind: ClusterName)

    private static let namedKeys = 5

    /// Jobs come and go, so only their highest sizes are known, which say nothing about the present.
    var isOfJob: Bool {
        switch self {
        case .job, .checkpoint, .jobResult: true
        default: false
        }
    }

    /// The fields of a log line.
    func fields(_ uses: [Crossings<ClusterName>.Use]) -> [String: String] {
        switch self {
        case .state(let kind), .inbox(let kind): ["kind": kind.text, "key": uses[0].subject.text]
        case .indexEntries: ["key": uses[0].subject.text]
        case .job(let kind), .checkpoint(let kind), .jobResult(let kind): ["kind": kind.text]
        default: [:]
        }
    }

    /// - Parameters:
    ///   - uses: not empty, the largest first.
    ///   - detail: for the limits of indexes, the index or its failure. For stuck inboxes, the largest.
    func warning(_ uses: [Crossings<ClusterName>.Use], limit: Int, detail: String) -> String {
        let (key, amount) = uses[0]
        let size = "\(amount.roundedSize) of its limit of \(limit.roundedSize)"
        let count = "\(amount) of at most \(limit)"
        let others = Self.naming(uses.dropFirst().map(\.subject))
        return switch self {
        case .allState: MemoryLimit(totalBytes: 2 * limit).warning(stateBytes: amount, option: "memoryLimitBytes")
        case .stuckInboxes:
            """
            stuck inboxes take \(amount.roundedSize) of their limit of \(limit.roundedSize), most of all \(detail). \
            At the limit, turns that send to them wait or fail. Let the key handle its messages. Or save them with \
            conclave inspect messages, and remove them with conclave inspect drop
            """
        case .kinds:
            "the cluster has \(count) durable kinds. It cannot host further ones. Remove the kinds that are unused"
        case .names:
            "the cluster has \(count) names. It refuses further ones. Release names, or use durable actors instead"
        case .singletons:
            "the cluster has \(count) singletons. Further ones do not run. Use fewer, or use durable actors instead"
        case .state(let kind):
            """
            the state of \(kind) \(key) takes \(size)\(others). A turn that exceeds the limit fails. Split the data \
            among several keys, or remove old data
            """
        case .inbox(let kind):
            """
            the inbox of \(kind) \(key) has \(count) messages and timers\(others). At the limit, turns that add to it \
            wait or fail. Retry or discard its set-aside messages, or spread its work over more keys
            """
        case .indexMemory:
            """
            the indexes take \(amount.roundedSize) of their limit of \(limit.roundedSize). At the limit, this server \
            discards the largest, which is \(detail), and its queries fail. Raise memoryLimitBytes, remove an index, \
            or delete keys
            """
        case .indexEntries:
            """
            the key \(key) has \(count) entries in \(detail)\(others). Beyond the limit, all queries of the index \
            fail. Split the data among several keys
            """
        case .discardedIndex: "an index was discarded, and its queries fail: \(detail)"
        case .incompleteIndex: "the queries of an index fail: \(detail)"
        case .job(let kind):
            """
            a job of \(KindName(kind).quoted) has taken \(size). A turn that starts a larger one fails. Keep large \
            data outside, and pass its address
            """
        case .checkpoint(let kind):
            """
            a checkpoint of the jobs \(KindName(kind).quoted) has taken \(size). A larger one cannot be saved. Save a \
            position in place of the data
            """
        case .jobResult(let kind):
            """
            a result of the jobs \(KindName(kind).quoted) has taken \(size). A job with a larger one fails. Keep \
            large data outside, and return its address
            """
        }
    }

    private static func naming(_ others: [ClusterName]) -> String {
        guard !others.isEmpty else { return "" }
        let named = others.prefix(namedKeys - 1).map(\.description).joined(separator: ", ")
        let rest = others.count - (namedKeys - 1)
        return ". Also near that limit: \(named)" + (rest > 0 ? " and \(rest) more" : "")
    }
}

extension KindName {
    fileprivate var quoted: String { name.jsonQuoted }
}
