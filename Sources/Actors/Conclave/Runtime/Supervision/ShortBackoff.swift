/// A kind of child whose backoff is too short for its parent's intensity. A system warns once about each.
struct ShortBackoff: Hashable {
    let behavior: ObjectIdentifier
    let backoff: RestartBackoff
    let intensity: RestartIntensity
}

extension RestartBackoff {
    /// Whether a child that always fails at once stays within `intensity`, even with the shortest delays.
    func outlasts(_ intensity: RestartIntensity) -> Bool {
        let delays = Backoff(minimum: minimum, maximum: maximum, jitter: jitter)
        func shortest(after failures: Int) -> Double {
            Double(delays.delay(afterFailures: failures, random: .max).nanoseconds)
        }
        // Later delays have reached the maximum.
        let growing = min(max(intensity.maximum, 0), UInt64.bitWidth)
        let first = (0..<growing).map(shortest).reduce(0, +)
        let later = Double(intensity.maximum - growing) * shortest(after: growing)
        return first + later > Double(intensity.period.nanoseconds)
    }
}

extension ActorCell {
    /// Warns if an outage would make a new child exceed this actor's intensity in spite of its backoff.
    func checkBackoff(of behavior: any BehaviorRuntime.Type, named name: String?, _ options: SpawnOptions) {
        guard let backoff = options.backoff, !options.restartsWithoutLimit, options.restart != .temporary else {
            return
        }
        // Any thread may spawn under the root, so don't read its supervision.
        let intensity = parent == nil ? ensureSideTable().intensity : children.supervision.rules.intensity
        if backoff.outlasts(intensity) { return }
        let subject = ShortBackoff(behavior: ObjectIdentifier(behavior), backoff: backoff, intensity: intensity)
        guard system.backoffWarnings.withLock({ $0.allows(subject, at: 0) }) else { return }
        let child = (parent == nil ? "" : path) + "/" + (name ?? "\(behavior)")
        let text = """
            if \(child) keeps failing, its backoff does not keep it within its parent's limit of \
            \(intensity.maximum) restarts in \(intensity.period). \
            To outlast an outage, set restartsWithoutLimit in its options, or use a longer backoff
            """
        let warning = LogLine(.warning, text.forLog, event: "backoffTooShort", ["actor": path, "child": child])
        system.logLines.publish(warning)
    }
}
