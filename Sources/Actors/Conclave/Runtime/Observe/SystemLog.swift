internal import Synchronization

/// Passes a system's log lines to `ActorSystem.onLog`. Until the program calls that, it prints the warnings and errors.
///
/// It does not retain its system.
package final class SystemLog: Sendable {
    enum Entry {
        case line(LogLine)
        /// `peer` is the other side's address, if the event is about the actor of a connection.
        case event(SystemEvent, peer: String?)
    }

    /// What the handlers of `onLog` subscribe to.
    let entries = Topic<Entry>()
    /// Set by `onLog`. Relaxed: it guards no other data.
    let isReplaced = Atomic(false)
    private let system: String
    let output: FailureOutput

    init(of system: String, output: FailureOutput) {
        self.system = system
        self.output = output
    }

    /// Whether a warning reaches anyone.
    var isRead: Bool { output == .standardError || entries.hasSubscribers }

    var printsLines: Bool { output == .standardError && !isReplaced.load(ordering: .relaxed) }

    /// - Parameter kind: tells apart the lines of one event, for the limit on their rate.
    package func publish(_ line: LogLine, kind: @autoclosure () -> String? = nil) {
        print(line, kind: kind())
        entries.publish(.line(line))
    }

    /// Publishes an event. Further events caused by its subscribers are only counted, to prevent an endless loop.
    func publish(_ event: @autoclosure () -> SystemEvent, to events: Topic<SystemEvent>, peer: String? = nil) {
        guard events.hasSubscribers || entries.hasSubscribers else { return }
        let thread = ThreadState.current
        guard !thread.pointee.sends.isPublishing else { return }
        thread.publishing {
            let event = event()
            entries.publish(.event(event, peer: peer))
            events.publish(event)
        }
    }

    /// Like `publish`, for a warning that is a record: the limits on the length and the rate of lines do not apply.
    package func publishWhole(_ line: LogLine) {
        if printsLines, !FailureLog.shared.printWhole(line.text.failureLine(in: system, limitScalars: .max)) {
            print(line)
        }
        entries.publish(.line(line))
    }

    /// Like `publish`, but the line is printed like a failure: also in a program that has its own log.
    ///
    /// - Parameter isLast: the line sums up the shutdown, so the limit on the rate does not apply.
    func publishLoss(_ line: LogLine, isLast: Bool = false) {
        entries.publish(.line(line))
        guard output == .standardError, line.level >= .warning else { return }
        if isLast { return FailureLog.shared.printLast(line.text.forLog, in: system) }
        FailureLog.shared.print(.init(name: line.event)) { [system] in
            line.text.failureLine(in: system, limitScalars: 4000)
        }
    }

    /// Prints a warning or an error, unless the program has its own log.
    func print(_ line: LogLine, kind: @autoclosure () -> String? = nil) {
        guard line.level >= .warning, printsLines else { return }
        FailureLog.shared.print(.init(name: kind() ?? line.event, isWarning: line.level < .error)) { [system] in
            // The line may have a key before an error of 1,000 bytes.
            line.text.failureLine(in: system, limitScalars: 4000)
        }
    }
}
