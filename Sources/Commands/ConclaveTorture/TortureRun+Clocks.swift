import ConclaveAdmin
import ConclaveKeyValue
import Foundation
import RaftCore

extension TortureRun {
    /// A server must report a clock that is at least this far off.
    private static let reportedSeconds = 10

    static func isAboutClock(_ error: String) -> Bool { error.hasPrefix("the clock is") }

    /// Shifts a server's time of day. Before a wrong clock changes, its server must have reported it, and the store's
    /// time must have stayed. That is checked only if no other fault can keep the server from answering.
    func setClock(of server: TortureServer, seconds: Int) throws {
        if let wrong = wrongClock {
            guard wrong.server === server else {
                if seconds == 0 { return }
                throw Finding(
                    .undecided,
                    "only one clock may be wrong; let the plan correct that of \(wrong.server.name)"
                )
            }
            if isIntact, replacements.isEmpty, abs(wrong.seconds) >= Self.reportedSeconds {
                try checkStoreTime(through: server)
                try require("\(server.name) to report its clock") {
                    server.errors?.contains(where: Self.isAboutClock) == true
                }
            }
        }
        try server.shiftClock(seconds: seconds)
        wrongClock = seconds == 0 ? nil : (server, seconds)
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
