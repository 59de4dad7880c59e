/// The objects that one thread still has to release, in a loop instead of recursively.
///
/// A reply token owns an ask, the ask owns a closure, and the closure may own the next token. Swift releases such a
/// chain recursively, and 100,000 links overflow the stack. Every type in this library that can own another of its kind
/// therefore releases what it owns through `ThreadPointer.release`.
struct ReleaseQueue {
    fileprivate enum Item {
        case owned(Any)
        case ask(AskPromise, AskError)
    }

    fileprivate var isReleasing = false
    /// Each item has the `askFailure` that applied when it was added.
    fileprivate var items: [(item: Item, askFailure: AskError?)] = []
}

/// What applies while one thread destroys messages and reply tokens.
struct CleanUp {
    /// The error of an unanswered ask whose token is destroyed now. Nil outside the runtime's own clean-up.
    var askFailure: AskError?
    /// How many asks have failed with an `askFailure`. It wraps.
    var failedAskCount = 0
    /// Stored separately, because the thread sanitizer counts a change to an array as a write to the whole
    /// `ThreadState`, which other threads read. SAFETY: only the owning thread uses it, until it calls `free`.
    fileprivate let releases = UnsafeMutablePointer<ReleaseQueue>.allocate(capacity: 1)

    init() { releases.initialize(to: ReleaseQueue()) }

    /// Called when the thread ends.
    func free() { releases.deinitialize(count: 1).deallocate() }
}

extension UnsafeMutablePointer where Pointee == ThreadState {
    /// Asks whose tokens are destroyed during `body` fail with `error`. If `error` is nil, the rules in `Reply` apply.
    @inline(__always)
    func withAskFailure<Result>(_ error: AskError?, _ body: () -> Result) -> Result {
        let before = pointee.cleanUp.askFailure
        pointee.cleanUp.askFailure = error
        defer { pointee.cleanUp.askFailure = before }
        return body()
    }

    /// Returns whether `destroy` has failed an ask with the `askFailure`, so that an asker knows of the loss.
    func failsAsk(_ destroy: () -> Void) -> Bool {
        let before = pointee.cleanUp.failedAskCount
        destroy()
        return pointee.cleanUp.failedAskCount != before
    }

    /// Calls `clear` to release `owned`. If this thread is already releasing something, `owned` is released after that.
    ///
    /// - Parameters:
    ///   - owned: what `clear` releases. Evaluated only if the release has to wait.
    ///   - clear: removes what may be the last reference.
    @inline(__always)
    func release(_ owned: @autoclosure () -> Any, _ clear: () -> Void) {
        if beginReleasing() {
            clear()
            endReleasing()
        } else {
            pointee.cleanUp.releases.pointee.items.append((.owned(owned()), pointee.cleanUp.askFailure))
            clear()
        }
    }

    /// Fails an ask whose token was dropped, after any release in progress on this thread.
    func fail(_ ask: AskPromise, _ error: AskError) {
        if beginReleasing() {
            ask.fail(error)
            endReleasing()
        } else {
            pointee.cleanUp.releases.pointee.items.append((.ask(ask, error), pointee.cleanUp.askFailure))
        }
    }

    private func beginReleasing() -> Bool { !exchange(&pointee.cleanUp.releases.pointee.isReleasing, with: true) }

    private func endReleasing() {
        if !pointee.cleanUp.releases.pointee.items.isEmpty { releaseRest() }
        pointee.cleanUp.releases.pointee.isReleasing = false
    }

    @inline(never)
    private func releaseRest() {
        let askFailure = pointee.cleanUp.askFailure
        defer { pointee.cleanUp.askFailure = askFailure }
        while let next = pointee.cleanUp.releases.pointee.items.popLast() {
            withExtendedLifetime(next) {
                pointee.cleanUp.askFailure = next.askFailure
                if case .ask(let ask, let error) = next.item { ask.fail(error) }
            }
        }
    }
}
