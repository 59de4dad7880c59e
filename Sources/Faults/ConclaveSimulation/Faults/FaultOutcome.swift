internal import Conclave
internal import ConclaveActorSimulation
internal import RaftCore

/// Whether a fault of a plan took place.
package enum FaultOutcome: Hashable, Sendable {
    case happened(String)
    /// The fault was not applied, for this reason.
    case skipped(String)

    /// What an exploration counts for a fault that had some effect. Damage that hit no data has only crashed a server.
    package func kind(of fault: Fault) -> String {
        if case .skipped = self { "crash" } else { String(fault.description.prefix { $0 != " " }) }
    }
}

extension FaultTarget {
    /// Calls `inject`, and tells what came of it. It adds no step, note or random number to the run.
    /// - Returns: also the result of `inject`.
    func attempt(_ fault: Fault) -> (outcome: FaultOutcome, text: String?) {
        let servers = fault.places.compactMap(id)
        let before = site.withRecord { record in
            record.obstacle = nil
            return record.count + record.orders
        }
        let wasRunning = servers.first.flatMap(host).map { $0.isUp && $0.machine?.isPaused == false } ?? false
        let text = inject(fault)
        let (hasEffect, obstacle) = site.withRecord { ($0.count + $0.orders > before, $0.obstacle) }
        guard servers.count == fault.places.count else { return (.skipped("no server is running"), text) }
        let server = servers.first.map(name) ?? ""
        func counted(_ effect: String, unless reason: String) -> FaultOutcome {
            hasEffect ? .happened(text ?? effect) : .skipped(obstacle ?? reason)
        }
        let outcome: FaultOutcome =
            switch fault {
            case .repair, .check: .happened(text ?? "nothing needs a repair")
            case .rot, .rotIdentity, .rotSnapshot, .misdirectWrite:
                counted(
                    "the data of \(server) is damaged",
                    unless: "it hit no data of \(server), which at most restarts"
                )
            case .loseWrites, .oldCopy:
                counted(
                    fault == .loseWrites(fault.places[0])
                        ? "\(server) restarts without its last writes"
                        : "\(server) is copied, and restarts from its previous copy if it has one",
                    unless: "no leader could notice a loss of \(server), which at most restarts"
                )
            case .wipe:
                counted("\(server) restarts without its data", unless: "not all others know the data of \(server)")
            case .wrongClock:
                counted(
                    "the time of day of \(server) changes",
                    unless: "it is right, or half of the clocks would be wrong"
                )
            case .replace, .transfer, .join, .remove:
                counted("operators begin to work on it", unless: "there is no such server")
            case .swap: counted("operators begin to work on it", unless: "both places mean \(server)")
            case .demote: counted("operators begin to work on it", unless: "a server lacks acknowledged data")
            case .resume where wasRunning: .skipped("\(server) is running")
            case .restart: text.map(FaultOutcome.happened) ?? .skipped("\(server) is running")
            case .blackout: text.map(FaultOutcome.happened) ?? .skipped("no server is running")
            default: text.map(FaultOutcome.happened) ?? .skipped("\(server) is down")
            }
        return (outcome, text)
    }

    /// Returns `condition`. If it is false, `reason` says why the current fault is skipped.
    func allows(_ condition: Bool, else reason: String) -> Bool {
        if !condition { site.withRecord { $0.obstacle = reason } }
        return condition
    }
}
