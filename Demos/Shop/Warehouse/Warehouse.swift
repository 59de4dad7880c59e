// A copy of the shop's orders in SQLite, as the article "Following changes" builds it.

import ConclaveCluster
import Foundation

struct Warehouse {
    private let database: SQLite

    init(path: String) throws {
        database = try SQLite(path: path)
        try database.run("pragma busy_timeout = 60000")
        try database.run(
            """
            create table if not exists orders
                (key text primary key, step text, item text, cents integer, customer text, placed text)
            """
        )
        try database.run("create table if not exists feed (kind text primary key, position text)")
    }

    /// Keeps the copy current until the task is cancelled. The rows and their position are one transaction, so a crash
    /// at any point loses no change.
    ///
    /// - Parameters:
    ///   - didWrite: is called with each key, before the commit.
    ///   - didCatchUp: is called whenever the copy has the states of one moment.
    func follow(_ cluster: ActorCluster, didWrite: (String) -> Void, didCatchUp: () -> Void) async throws {
        let position = try database.run("select position from feed where kind = ?", [Order.kind]).first?[0]
        for try await page in cluster.changes(of: Order.self, after: position) {
            try database.transaction {
                for change in page.changes {
                    if let order = try change.state {
                        try database.run("replace into orders values (?, ?, ?, ?, ?, ?)", Self.row(change.key, order))
                    } else {
                        try database.run("delete from orders where key = ?", [change.key])
                    }
                    didWrite(change.key)
                }
                try database.run("replace into feed values (?, ?)", [Order.kind, page.end])
            }
            if page.isCurrent { didCatchUp() }
        }
    }

    static func row(_ key: String, _ order: Order) -> [String?] {
        [key, order.step.rawValue, order.item, "\(order.cents)", order.customer, order.placed?.ISO8601Format()]
    }

    func rows() throws -> [[String?]] { try database.run("select * from orders") }

    /// The day, the item, the number of orders and their cents.
    func takings() throws -> [[String?]] {
        try database.run(
            """
            select date(placed), item, count(*), sum(cents) from orders where step = 'shipped'
            group by date(placed), item order by date(placed), item
            """
        )
    }
}
