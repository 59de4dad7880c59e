// Kills the reader of the orders, and then all servers. Warehouse.swift has the reader.

import ConclaveCluster
import ConclaveDemoSupport
import Foundation

extension ShopDemo {
    mutating func runWarehouse(at path: String) async throws {
        defer {
            for server in servers.values where server.process.isRunning { server.process.crash() }
            try? FileManager.default.removeItem(at: plan.directory)
        }
        guard !FileManager.default.fileExists(atPath: path) else {
            throw SQLite.Failure(description: "\(path) exists, but each run has a new cluster. Pass a new file")
        }
        let warehouse = try Warehouse(path: path)
        let lastOfFirst = max(demo.numbers["orders"] ?? 1, 6) / 3
        let lastOfSecond = 2 * lastOfFirst
        let last = 3 * lastOfFirst

        demo.part("n1 copies the orders into \(path), and then kill -9 of n1 within a transaction")
        for id in Self.ids { try start(id) }
        try await server(1).ask(.copy(to: path, stopsAt: "\(lastOfFirst)"))
        try await server(2).ask(.place(1..<lastOfFirst + 1))
        try await server(1).nextAnswer()
        servers.removeValue(forKey: 1)?.process.crash()
        demo.expect(try !warehouse.rows().contains { $0[0] == "\(lastOfFirst)" }, "its last page is not committed")

        demo.part("n2 continues at the saved position while orders arrive, and then kill -9 of all servers")
        try start(1)
        try await server(2).ask(.copy(to: path, stopsAt: nil))
        // A job that has seen two crashes waits for many leases.
        try await server(2).ask(.audit(1..<lastOfFirst + 1))
        try await server(3).ask(.place(lastOfFirst + 1..<lastOfSecond + 1))
        for id in Self.ids { servers.removeValue(forKey: id)?.process.crash() }

        demo.part("Without a reader, further orders arrive and order 1 is deleted. Then n3 continues")
        for id in Self.ids { try start(id) }
        try await server(1).ask(.place(lastOfSecond + 1..<last + 1))
        try await server(1).ask(.audit(1..<last + 1))
        demo.expect(try warehouse.rows().contains { $0[0] == "1" }, "the database still has order 1")
        try await server(1).ask(.delete(1))
        try await server(3).ask(.copy(to: path, stopsAt: nil))

        demo.part("The takings, from SQL")
        for row in try warehouse.takings() { print("   " + row.map { $0 ?? "" }.joined(separator: "\t")) }
        let stored = try await server(2).ask(.list)?.rows ?? []
        let isEqual = try Set(warehouse.rows()) == Set(stored)
        demo.expect(isEqual && stored.count == last - 1, "the database has exactly the cluster's \(last - 1) orders")
    }

    private func server(_ id: UInt64) -> Server {
        guard let server = servers[id] else { preconditionFailure("n\(id) does not run") }
        return server
    }
}
