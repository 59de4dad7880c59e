internal import ConclaveSystem

/// Whether an actor that traps fails alone or ends the process.
///
/// ```swift
/// let imports = ActorSystem("imports", trapIsolation: .upTo(32))
/// let parser = try imports.spawn("parser", options: .permanent) { Parser() }
/// parser.send(.parse([]))  // traps: the parser is restarted, the others continue
/// ```
///
/// Swift traps on an index out of range, unwrapping nil, an overflow, a failed precondition and `fatalError`. A stack
/// overflow is a trap too. With isolation, the actor ends with `failed(ActorTrap.trapped)` and its supervisor decides.
/// Other actors are not affected, except that a trap in a first start also fails the actor that called `spawn`.
/// Isolation works only on Linux. Elsewhere the system logs a warning.
///
/// **The thread that trapped stops forever.** Dispatch's threads are limited, and each trap costs one of them. Also:
/// - What the thread's frames own is leaked, such as the message and the behaviour's values. Their `deinit` and the
///   `stopping` hook do not run.
/// - Locks that the handler held stay locked, and other threads that need them wait forever.
/// - An ask whose token is in those frames times out.
///
/// These traps still end the process: outside an actor's handlers and hooks, inside the library's own short sections,
/// and beyond the limit. <doc:SurvivingTraps> has the details.
public struct TrapIsolation: Sendable, Hashable {
    /// How many traps the process survives.
    let limit: Int

    /// Every trap ends the process. <doc:SurvivingTraps> names one exception, for durable actors.
    public static let off = TrapIsolation(limit: 0)

    /// The process survives the first `limit` traps (1 to 128) in the system's actors, and 256 in all systems.
    public static func upTo(_ limit: Int) -> TrapIsolation {
        precondition((1...128).contains(limit), "the limit of trap isolation must be between 1 and 128")
        return TrapIsolation(limit: limit)
    }
}

extension ActorSystem {
    /// Whether the system runs on real threads without trap isolation, although the platform has it.
    package var forgoesTrapIsolation: Bool {
        Platform.hasTrapIsolation && (scheduler as? DispatchScheduler)?.traps.areSurvived == false
    }

    /// Nil unless the program has asked to survive more traps than the platform or its limits allow.
    var trapIsolationWarning: LogLine? {
        guard let traps = (scheduler as? DispatchScheduler)?.traps, traps.wanted > 0 else { return nil }
        guard traps.areSurvived else {
            let text = "trap isolation works only on Linux. Here an actor that traps ends the process"
            return LogLine(.warning, text, event: "trapIsolationUnavailable")
        }
        let possible = ThreadAllowance.current.forTraps
        guard possible < traps.wanted else { return nil }
        let text =
            "this process has threads to survive only \(possible) traps. "
            + "Raise `ulimit -u` or the container's limit of pids."
        return LogLine(.warning, text, event: "threadsLimited", ["count": "\(possible)"])
    }

    /// Makes a system on real threads with this one's settings, but with trap isolation. The caller shuts it down.
    package func makeTwin(with isolation: TrapIsolation) -> ActorSystem {
        ActorSystem(
            name + " (isolated)",
            workers: (scheduler as? DispatchScheduler)?.workerCount ?? 1,
            trapIsolation: isolation,
            instrument: instrument?.pointee,
            failureOutput: logLines.output
        )
    }
}

/// The error in `ExitReason.failed` of an actor that trapped.
///
/// ```swift
/// system.onEvent { event in
///     if case .actorFailed(let path, let trap as ActorTrap) = event { print("\(path): \(trap)") }
/// }
/// ```
public enum ActorTrap: Error, Hashable, CustomStringConvertible {
    /// The handler was stopped by this signal.
    case trapped(TrapSignal)

    /// A human-readable description.
    public var description: String {
        switch self {
        case .trapped(let signal): "trapped(\(signal))"
        }
    }
}

/// The signal of a trap.
public struct TrapSignal: Hashable, Sendable {
    /// The signal's number on this platform.
    public let number: Int32
}
