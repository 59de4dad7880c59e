/// The rule by which messages and jobs are blamed for crashes. Work that ends its process leaves no report.
///
/// Work that was running in two crashes is a suspect, and a server tries its suspects one after another. If a further
/// crash happens while only one suspect runs, that suspect waits for an operator.
///
/// The numbers decide what a command does, so a change needs a new `StoredVersion`.
package struct Blame {
    /// The processes that have failed while they held the work, and have not rejoined.
    let losses: Int
    /// How many of the `losses` are known to have ended. The others may only be cut off or paused.
    var crashes: Int

    package init(losses: Int, crashes: Int = 0) {
        self.losses = losses
        self.crashes = crashes
    }

    package var isSuspect: Bool { losses >= 2 }

    /// Whether work that has run alone must not run again, unless one of those processes rejoins.
    package var isAccused: Bool { losses >= 3 }

    /// Whether such work waits for an operator.
    package var isConfirmed: Bool { crashes >= 3 }

    /// How long the work waits for its failed server, so that all crashes hit one server and the majority remains.
    package func gracePeriod(lease: Microseconds) -> Microseconds { (isSuspect ? 15 : 2) * lease }
}
