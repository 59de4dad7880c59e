import ConclaveAdmin
import ConclaveKeyValue
import Foundation
import RaftCore

extension TortureRun {
    /// Shifts a server's time of day and makes it the leader. It must report its clock, and the store's time must stay.
    func setWrongClock(of server: TortureServer, seconds: Int, hold: () throws -> Void) throws {
        let direction = seconds > 0 ? "ahead" : "back"
        note("set the clock of \(server.name) \(direction) by \(abs(seconds)) s, and let it lead", kind: .clock)
        try server.shiftClock(seconds: seconds)
        server.ask(["RAFT.TRANSFER_LEADER", "\(server.id.rawValue)"])
        try hold()
        try checkStoreTime(through: server)
        try require("\(server.name) to report its clock") {
            let errors = server.ask(["RAFT.INFO"])?.field("errors")?.elements ?? []
            return errors.contains { $0.plainText?.hasPrefix("the clock is") == true }
        }
        try server.shiftClock(seconds: 0)
        note("correct the clock of \(server.name)")
    }

    private func checkStoreTime(through server: TortureServer) throws {
        let life = 3600
        var deadline = 0
        try require("a key with a deadline") {
            guard server.ask(["SET", "lease", "1", "EX", "\(life)"]) != nil else { return false }
            deadline = server.ask(["EXPIRETIME", "lease"])?.plainText.flatMap { Int($0) } ?? 0
            return deadline != 0
        }
        let ahead = deadline - life - Int(Date().timeIntervalSince1970)
        if ahead > 2 { throw Finding(.violation, "the clock of \(server.name) set the store \(ahead) s ahead") }
    }
}
