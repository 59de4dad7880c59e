@testable import RaftCore

/// The frequency of each fault in one run, drawn from its seed. In 1000 steps, unless stated otherwise.
struct FaultMixture {
    /// Percent of deliveries.
    var drop: Int
    /// Percent of deliveries.
    var duplicate: Int
    /// Percent of deliveries.
    var reorder: Int
    var crash: Int
    /// A crash with an immediate restart.
    var reboot: Int
    /// Percent of sent votes after which the voter restarts.
    var rebootAfterVote: Int
    /// Percent of deliveries after which the receiver syncs its disk.
    var fastDisk: Int
    /// Some links are cut.
    var partition: Int
    /// Percent of partitions in which a leader reaches no server and its clock stands still.
    var deafLeader: Int
    /// A stopped server restarts, and links and clocks may be repaired.
    var repair: Int
    /// The speed of a clock changes.
    var clock: Int
    /// An earlier message is delivered again.
    var straggler: Int
    /// The number of earlier messages that can be delivered again.
    var memory: Int
    /// A change of membership.
    var change: Int
    /// A snapshot, after which the log is compacted.
    var snapshot: Int
    /// A transfer of leadership.
    var transfer: Int
    /// A disk loses durable entries.
    var damage: Int
    /// A disk returns to an earlier state without a trace.
    var rewind: Int
    /// A disk stalls, or continues.
    var stall: Int
    /// Percent of steps that are ticks.
    var ticks: Int
    /// Percent of ticks on which all clocks tick together, which causes rival candidates.
    var lockstep: Int
    /// Percent of inputs after which the output is not yet taken.
    var batching: Int

    /// A quarter of the runs have all faults. The others have many of one kind, because bugs that need three rare
    /// events in a row hardly ever show otherwise.
    init(drawnBy draw: (UInt64) -> Int) {
        drop = draw(2) * draw(20)
        duplicate = draw(2) * draw(30)
        reorder = draw(60)
        crash = draw(6)
        reboot = draw(8)
        rebootAfterVote = draw(2) * draw(60)
        fastDisk = draw(2) * draw(100)
        partition = draw(8)
        deafLeader = 20
        repair = 10 + draw(30)
        clock = draw(4)
        straggler = draw(2) * draw(60)
        memory = 100
        change = draw(2) * draw(40)
        snapshot = draw(2) * draw(60)
        transfer = draw(2) * draw(20)
        damage = draw(2) * draw(8)
        rewind = draw(2) * draw(8)
        stall = draw(2) * draw(6)
        ticks = 8 + draw(25)
        lockstep = draw(2) * draw(100)
        batching = draw(40)
        switch draw(4) {
        case 0: makeRivals()
        case 1: makeDeafLeaders()
        case 2: makeChanges()
        default: break
        }
    }

    /// Many simultaneous candidates, and voters that lose what they have not synced.
    private mutating func makeRivals() {
        lockstep = 90
        reorder = 60
        rebootAfterVote = 40
        straggler = 60
        memory = 15
        fastDisk = 80
        crash = 15
        reboot = 15
        partition = 1
        repair = 80
    }

    /// Constant changes of membership under changing leaders.
    private mutating func makeChanges() {
        change = 80
        snapshot = 30
        transfer = 15
        crash = 8
        reboot = 10
        damage = 6
        rewind = 6
        partition = 12
        repair = 40
        drop = 3
    }

    /// Leaders that are deposed without noticing, receive old acknowledgements and have readers.
    private mutating func makeDeafLeaders() {
        partition = 6
        deafLeader = 90
        repair = 8
        crash = 0
        reboot = 0
        straggler = 250
        memory = 150
        drop = 0
        ticks = 20
    }
}
