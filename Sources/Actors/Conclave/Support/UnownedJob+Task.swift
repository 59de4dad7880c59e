internal import ConclavePlatform

extension UnownedJob {
    /// False for the job in which a Swift actor runs its callers. Valid until the job runs.
    var isTask: Bool {
        if #available(macOS 27, iOS 27, tvOS 27, watchOS 27, visionOS 27, *) { return unsafeCurrentTask != nil }
        return hasTaskID
    }
}

/// Supplies `unsafeCurrentTask` of SE-0469 if the standard library lacks it. Swift prefers a type's own member.
private protocol TaskLookup {
    var hasTaskID: Bool { get }
}

extension TaskLookup {
    fileprivate var unsafeCurrentTask: Void? { hasTaskID ? () : nil }
}

extension UnownedJob: TaskLookup {
    /// SAFETY: an unowned job is one pointer to an object that lives until the job has run.
    fileprivate var hasTaskID: Bool { conclave_job_is_task(unsafeBitCast(self, to: UnsafeRawPointer.self)) != 0 }
}
