import Conclave

/// Limits the lookups that run at a time, because each blocks a thread. Callers that want the same name share one.
final class LimitedResolver: Resolver {
    private struct State: Sendable {
        var callers: [HostAddress: [@Sendable (Resolution) -> Void]] = [:]
        var callerCount = 0
        /// The keys of `callers` whose lookup has not begun, oldest first.
        var waiting: ArraySlice<HostAddress> = []
    }

    static let shared = LimitedResolver(SystemResolver(), lookupLimit: 8, callerLimit: 100_000)

    private let base: any Resolver
    private let lookupLimit: Int
    private let callerLimit: Int
    private let state = Guarded(State())

    init(_ base: any Resolver, lookupLimit: Int, callerLimit: Int) {
        self.base = base
        self.lookupLimit = lookupLimit
        self.callerLimit = callerLimit
    }

    func resolve(_ name: HostAddress, _ finish: @escaping @Sendable (Resolution) -> Void) {
        let isAccepted = state.withLock { state in
            guard state.callerCount < callerLimit else { return false }
            state.callerCount += 1
            if state.callers[name] == nil { state.waiting.append(name) }
            state.callers[name, default: []].append(finish)
            return true
        }
        guard isAccepted else { return finish(.failure(UnresolvedName(host: name.host, reason: "too many lookups"))) }
        beginNext()
    }

    private func beginNext() {
        let next = state.withLock { $0.callers.count - $0.waiting.count < lookupLimit ? $0.waiting.popFirst() : nil }
        guard let next else { return }
        base.resolve(next) { [self] resolution in
            let callers = state.withLock { state in
                let callers = state.callers.removeValue(forKey: next) ?? []
                state.callerCount -= callers.count
                return callers
            }
            beginNext()
            for finish in callers { finish(resolution) }
        }
    }
}
