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

extension UnsafeMutablePointer where Pointee == ThreadState {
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
            pointee.releases.pointee.items.append((.owned(owned()), pointee.askFailure))
            clear()
        }
    }

    /// Fails an ask whose token was dropped, after any release in progress on this thread.
    func fail(_ ask: AskPromise, _ error: AskError) {
        if beginReleasing() {
            ask.fail(error)
            endReleasing()
        } else {
            pointee.releases.pointee.items.append((.ask(ask, error), pointee.askFailure))
        }
    }

    private func beginReleasing() -> Bool { !exchange(&pointee.releases.pointee.isReleasing, with: true) }

    private func endReleasing() {
        if !pointee.releases.pointee.items.isEmpty { releaseRest() }
        pointee.releases.pointee.isReleasing = false
    }

    @inline(never)
    private func releaseRest() {
        let askFailure = pointee.askFailure
        defer { pointee.askFailure = askFailure }
        while let next = pointee.releases.pointee.items.popLast() {
            withExtendedLifetime(next) {
                pointee.askFailure = next.askFailure
                if case .ask(let ask, let error) = next.item { ask.fail(error) }
            }
        }
    }
}
