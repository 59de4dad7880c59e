/// Begins a record in the snapshot of a `ClusterState`.
enum ClusterRecordCode: UInt8, StoredCode {
    case end = 0
    case membership = 1
    case singleton = 2
    case name = 3
    case restoreTime = 20
}

/// Begins a record in the snapshot of a `DurableTable`. All parts of the table share these codes.
enum TableRecordCode: UInt8, StoredCode {
    case counter = 1
    case kind = 2
    case lanes = 3
    case state = 4
    case inboxItem = 5
    case request = 6
    case inboxWait = 7
    case forgottenRequests = 8
    /// Also holds the marks of scans, the hosts of a type's version and the gaps of feeds. Store nothing else in it.
    case fields = 9
    case jobCounter = 10
    case absentRunner = 11
    case jobKind = 12
    case job = 13
    case oldJobShard = 14
    case deletedStarter = 15
    case times = 16
    case steppedShard = 17
    case fingerprint = 18
    case pacedKind = 19
    case endedHost = 20
    case stateWithTime = 21
    case historyStart = 22
    case lastError = 23
    case repair = 30
    case unfinishedImport = 31
    case importEntry = 32
    case importProgress = 33
    case feed = 34
    case deletedKey = 35

    /// A snapshot of an earlier version is unreadable if it has this record.
    var lowestVersion: StoredVersion {
        switch self {
        case .counter, .kind, .lanes, .state, .inboxItem, .request: .v0
        case .inboxWait, .forgottenRequests, .fields: .v1
        case .jobCounter, .absentRunner, .jobKind, .job, .oldJobShard, .deletedStarter: .v2
        case .times, .steppedShard, .fingerprint, .endedHost, .stateWithTime, .historyStart, .lastError: .v2
        case .repair, .unfinishedImport, .importEntry, .importProgress: .v2
        case .pacedKind: .v3
        case .feed, .deletedKey: .v4
        }
    }
}

/// Begins a `JobRecord.State`.
enum JobStateCode: UInt8, StoredCode {
    case waiting = 1
    case delayed = 2
    case running = 3
    case paused = 4
    case finished = 5
}
