/// The second byte of a `ClusterCommand`. The codes from 32 on belong to `DurableCommandCode`.
enum ClusterCommandCode: UInt8, StoredCode {
    /// In version 1, a join without a vote.
    case join = 1
    case suspend = 2
    case evict = 3
    case retire = 4
    case leave = 5
    case register = 6
    case release = 7
    case offer = 8
    case started = 9
    /// In version 1, `passOn`.
    case resign = 10
    case restored = 20
}

/// The second byte of a `DurableCommand`.
enum DurableCommandCode: UInt8, StoredCode {
    case host = 32
    case commit = 33
    case commitWithoutGrowth = 34
    case retry = 35
    case discard = 36
    case upkeep = 37
    case jobs = 38
    case jobsWithGrowth = 39
    case retryJob = 40
    case cancelJob = 41
    case repair = 42
    case repairWithGrowth = 43
    case follow = 44

    /// A command is unreadable if its first byte is an earlier version.
    var lowestVersion: StoredVersion {
        switch self {
        case .host, .commit, .commitWithoutGrowth, .retry, .discard: .v0
        case .upkeep, .jobs, .jobsWithGrowth, .retryJob, .cancelJob, .repair, .repairWithGrowth: .v2
        case .follow: .v4
        }
    }
}

/// Begins a `CommitStep`.
enum StepCode: UInt8, StoredCode {
    case save = 1
    case delete = 2
    case consume = 3
    case send = 4
    case startTimer = 5
    case cancelTimer = 6
    case remember = 7
    case postpone = 8
    case setAside = 9
    case attempt = 10
    case rememberWithDigest = 11
    case mayWait = 12
    case moveTimer = 13
    case startJob = 14
    case cancelJob = 15
    case cancelOwnJobs = 16
    case trace = 17
    case recordError = 18
    /// `Commit.afterSends`, which is stored like a step. It needs `StoredVersion.ordersCallsAfterSends`.
    case afterSends = 19
    case flag = 20
}

/// Begins a `JobReport.Result`.
enum JobResultCode: UInt8, StoredCode {
    case running = 1
    case outcome = 2
    case failedThenRetry = 3
    case failedThenPause = 4
    case failedThenEnd = 5
    case crashed = 6
    case released = 7
    case returned = 8
    case unreadable = 9
    case postponed = 10
    case failedThenLastRetry = 11
}

/// Begins a `Repair.Change`.
enum RepairCode: UInt8, StoredCode {
    case replace = 1
    case delete = 2
    case replaceJob = 3
    case removeKind = 4
    case importPart = 5

    // The following codes need `StoredVersion.checksPlans`.

    /// A `Repair.Guard`. The change follows it.
    case planned = 6
    case importPartWithProgress = 7

    /// It needs `StoredVersion.dropsMessages`.
    case dropMessages = 8
}

/// Begins a `ClusterAnswer`.
enum AnswerCode: UInt8, StoredCode {
    case done = 1
    case stale = 2
    case full = 3
    case absent = 4
    case taken = 5
    case bound = 6
    case membership = 7
    case committed = 8
}
