import ConclaveRaftLog
import RaftCore

let cluster = ClusterID(high: 0x0123_4567_89ab_cdef, low: 0xfedc_ba98_7654_3210)
let identity = LogIdentity(cluster: cluster, node: NodeID(1), incarnation: 77)

/// Options with small segments, so that a log soon has several.
func small(segmentSizeBytes: Int = 8 << 10, zeroAheadBytes: Int = 1 << 10) -> WriteAheadLog.Options {
    var options = WriteAheadLog.Options()
    options.segmentSizeBytes = segmentSizeBytes
    options.zeroAheadBytes = zeroAheadBytes
    return options
}

/// An entry whose payload depends on its index and term, so that a mix-up is noticed.
func entry(_ index: Int, term: Int = 1, payloadBytes: Int = 24, kind: LogEntry.Kind = .command) -> LogEntry {
    let payload = (0..<payloadBytes).map { UInt8(truncatingIfNeeded: index &* 31 &+ term &* 7 &+ $0) }
    return LogEntry(term: Term(UInt64(term)), index: LogIndex(UInt64(index)), kind: kind, payload: payload)
}

func entries(_ indexes: ClosedRange<Int>, term: Int = 1, payloadBytes: Int = 24) -> [LogEntry] {
    indexes.map { entry($0, term: term, payloadBytes: payloadBytes) }
}

func vote(_ term: Int, _ node: UInt64? = nil) -> RaftHardState {
    RaftHardState(term: Term(UInt64(term)), vote: node.map { NodeID($0) })
}

func open(
    _ disk: any Disk,
    _ expected: LogIdentity = identity,
    _ ifMissing: WriteAheadLog.IfMissing = .create,
    options: WriteAheadLog.Options = small()
) throws(LogError) -> (log: WriteAheadLog, recovered: Recovered) {
    try WriteAheadLog.open(disk: disk, identity: expected, ifMissing: ifMissing, options: options)
}

/// Opens a log that may be damaged.
func openQuarantined(
    _ disk: any Disk,
    options: WriteAheadLog.Options
) throws(LogError) -> (log: WriteAheadLog, recovered: Recovered) {
    try WriteAheadLog.open(
        disk: disk,
        identity: identity,
        ifMissing: .refuse,
        ifDamaged: .quarantine,
        options: options
    )
}

/// Opens an existing log, closes it and returns what was recovered.
func recover(_ disk: any Disk, options: WriteAheadLog.Options = small()) throws(LogError) -> Recovered {
    let (log, recovered) = try open(disk, identity, .refuse, options: options)
    log.close()
    return recovered
}

extension Disk {
    func listWithoutMark() throws(DiskError) -> [String] { try list().filter { !WriteAheadLog.isEndMark($0) } }

    /// Leaves the files as a writer without end marks does.
    func removeMark() throws(DiskError) {
        for name in try list() where WriteAheadLog.isEndMark(name) { try remove(name) }
        try syncDirectory()
    }
}
