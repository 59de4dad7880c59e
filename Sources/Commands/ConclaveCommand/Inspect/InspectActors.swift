import ConclaveAdmin
import ConclaveHTTP
import ConclaveInspector
import ConclaveLauncher
import ConclaveProgram

/// The options of `conclave inspect actors`.
struct ActorListOptions: Equatable {
    private let search: String?
    private let order: String?
    private let showsLibrary: Bool

    init(_ arguments: ScannedArguments) throws(UsageError) {
        if arguments.words.first != "actors",
            let name = ["--search", "--sort", "--library"].first(where: arguments.has)
        {
            throw UsageError(message: "\(name) is for actors", subcommand: .inspect)
        }
        search = arguments.values["--search"]
        order = arguments.values["--sort"]
        showsLibrary = arguments.has("--library")
        if let order, ActorOrder(rawValue: order) == nil {
            throw UsageError(message: "--sort takes one of: \(ActorOrder.names)", subcommand: .inspect)
        }
    }

    var query: String { HTTPQuery.text(["search": search, "sort": order, "library": showsLibrary ? "1" : nil]) }
}

extension InspectText {
    static func actors(_ tree: TreeReport) -> String {
        let rows = tree.matches == nil ? branches(of: tree.top) : tree.top.children.map { cells($0, name: $0.path) }
        var text = summary(tree) + urgent(tree) + "\n"
        if let count = tree.matches { text += "found \(count)\n" }
        if !rows.isEmpty { text += AdminTable(actorColumns, rows).text }
        return text
    }

    static func summary(_ tree: TreeReport) -> String {
        let totals = tree.totals
        let problems = [(totals.failing, "failing"), (totals.full, "with a full mailbox")].compactMap { count, words in
            count > 0 ? "\(count) \(words), " : nil
        }
        return "\(tree.isTruncated ? "more than " : "")\(totals.actors) actors, \(totals.stuck) stuck, "
            + problems.joined() + "\(totals.mailbox)\(totals.isMailboxCapped ? "+" : "") messages waiting, "
            + "\(whole(totals.messagesPerSecond)) messages/s\n"
    }

    static func urgent(_ tree: TreeReport) -> String {
        guard !tree.urgent.isEmpty else { return "" }
        let errors = tree.urgent.compactMap { actor in
            actor.failures.map { "\(actor.path) failed \(time($0.ageSeconds)) ago: \($0.error)".visible + "\n" }
        }
        return "\n" + AdminTable(actorColumns, tree.urgent.map { cells($0, name: $0.path) }).text + errors.joined()
    }

    private static let actorColumns = ["actor", "id", "mailbox", "messages/s", "restarts", "failures", "state", "type"]

    private static func branches(of top: ActorReport) -> [[String]] {
        var rows = [cells(top, name: top.path)]
        func add(below actor: ActorReport, indent: String, omitted: Int) {
            for (index, child) in actor.children.enumerated() {
                let isLast = index == actor.children.count - 1 && omitted <= 0
                rows.append(cells(child, name: child.name, indent: indent + (isLast ? "└─ " : "├─ ")))
                add(
                    below: child,
                    indent: indent + (isLast ? "   " : "│  "),
                    omitted: child.childCount &- child.children.count
                )
            }
            guard omitted > 0 else { return }
            rows.append(["\(indent)└─ \(omitted) more", "", "", "", "", "", "", "conclave inspect actors \(actor.id)"])
        }
        add(below: top, indent: "", omitted: 0)
        return rows
    }

    private static func cells(_ actor: ActorReport, name: String, indent: String = "") -> [String] {
        let count = (actor.mailbox?.description ?? "?") + (actor.isMailboxCapped ? "+" : "")
        let mailbox = count + (actor.capacity.map { " of \($0)" } ?? "")
        var states = [actor.isStuck ? "STUCK for \(time(actor.busySeconds ?? 0))" : actor.state]
        if actor.isFull { states.insert("FULL", at: 0) }
        if actor.isFailing { states.insert("FAILING", at: 0) }
        return [
            indent + name.visibleKey, actor.id, mailbox, actor.messagesPerSecond.map(whole) ?? "?", "\(actor.restarts)",
            "\(actor.failures?.count ?? 0)", states.joined(separator: ", "), actor.type,
        ]
    }
}
