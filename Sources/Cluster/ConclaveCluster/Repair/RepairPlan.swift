import ConclaveClusterState
import ConclaveText

extension DurableRepairs {
    /// What a change will do, or has done. Its description has one line for each step, and then the counts.
    public struct Plan: Hashable, Codable, Sendable, CustomStringConvertible {
        // The names of the properties are those of the inspector's JSON, and must stay.

        /// One effect of a change.
        public struct Step: Hashable, Codable, Sendable {
            /// Such as `add key`, `change field`, `remove timer` or `keep message`. Later releases may add actions.
            public let action: String
            /// The key of the actor, or of the job that is corrected.
            public let key: String
            /// A field's path, a timer's name, or a job's kind and key.
            public let name: String?
            /// The value before the change, as JSON that is cut after 200 bytes.
            ///
            /// If a changed field has longer values, both begin with `...`, shortly before their first difference.
            public let old: String?
            /// The value after the change, in the same form.
            public let new: String?
        }

        enum Action: String {
            case addKey = "add key", changeKey = "change key", removeKey = "remove key"
            case changeField = "change field"
            case sendMessage = "send message", removeMessage = "remove message", keepMessage = "keep message"
            case retryMessage = "retry message"
            case startTimer = "start timer", removeTimer = "remove timer"
            case runJob = "run job", cancelJob = "cancel job", removeJob = "remove job", keepJob = "keep job"
        }

        static let stepLimit = 100
        private static let valueLimitBytes = 200
        /// How many characters of two long values are shown before their first difference.
        private static let contextLength = 16

        /// Names the request and the stored values that it changes. See ``DurableRepairs/requiredPlanID``.
        public private(set) var id = ""
        /// The first 100 steps of each action, and the first change of each of up to 500 fields.
        ///
        /// The turns that a forced import undoes have their own limit, so they do not hide an edit.
        public private(set) var steps: [Step] = []
        /// The number of all steps, by their action.
        public private(set) var counts: [String: Int] = [:]
        /// What the operator should know, although it does not prevent the change.
        public private(set) var warnings: [String] = []

        /// Text that is safe for a terminal.
        public var description: String { lines.joined(separator: "\n") }

        var lines: [String] { stepLines + warningLines }

        package var warningLines: [String] { warnings.map { "warning: " + $0.printable } }

        package var stepLines: [String] {
            let listed = steps.map { step in
                let values =
                    step.action == Action.changeField.rawValue
                    ? "\(step.old ?? "nothing") -> \(step.new ?? "nothing")" : step.new ?? step.old
                return [step.key.jsonQuoted + ":", step.action, step.name, values].compactMap { $0 }.joined(
                    separator: " "
                )
            }
            let mayReturn = count(.removeKey) > 0 && count(.keepMessage) + count(.keepJob) + count(.cancelJob) > 0
            let notes = mayReturn ? ["a kept message, or the outcome of a job, may store the key again"] : []
            let omitted = counts.values.reduce(0, &+) &- steps.count
            let rest = omitted > 0 ? ["\(omitted) more \(omitted == 1 ? "step is" : "steps are") not listed"] : []
            return (listed + rest + [summary] + notes).map(\.printable)
        }

        private var summary: String {
            let totals = counts.sorted { $0.key < $1.key }.map { action, count in
                action.replacing(" ", with: " \(count) ") + (count == 1 ? "" : "s")
            }
            return "plan \(id): " + (totals.isEmpty ? "no change" : totals.joined(separator: ", "))
        }

        /// For the log: the counts, the keys of the listed steps, and the outermost names of their fields.
        ///
        /// - Parameter namesFields: false for a job, whose whole value may be a dictionary.
        func textWithoutValues(namesFields: Bool) -> String {
            func list(_ title: String, _ names: [String]) -> String {
                names.isEmpty ? "" : ". \(title): " + Set(names).sorted().joined(separator: ", ")
            }
            let paths = steps.filter { namesFields && $0.action == Action.changeField.rawValue }.compactMap(\.name)
            let fields = paths.map { String($0.prefix { $0 != "." && $0 != "[" }) }.filter { !$0.isEmpty }
            return summary + list("Keys", steps.map(\.key.jsonQuoted.printable)) + list("Fields", fields)
        }

        mutating func warn(_ text: String) { if !warnings.contains(text) { warnings.append(text) } }

        func count(_ action: Action) -> Int { counts[action.rawValue] ?? 0 }

        mutating func add(
            _ action: Action,
            _ key: ClusterName,
            name: String? = nil,
            old: @autoclosure () -> String? = nil,
            new: @autoclosure () -> String? = nil
        ) {
            counts[action.rawValue, default: 0] += 1
            if count(action) <= Self.stepLimit { list(action, key, name: name, old: old(), new: new()) }
        }

        private mutating func list(_ action: Action, _ key: ClusterName, name: String?, old: String?, new: String?) {
            func cut(_ text: String?) -> String? { text?.printable(limitBytes: Self.valueLimitBytes) }
            steps.append(Step(action: action.rawValue, key: key.text, name: cut(name), old: cut(old), new: cut(new)))
        }

        /// Adds the differences to a plan that has only one key.
        mutating func add(_ differences: [JSONDifference], of key: ClusterName) {
            var quota = FieldQuota()
            add(differences, of: key, from: .edit, &quota)
        }

        mutating func add(
            _ differences: [JSONDifference],
            of key: ClusterName,
            from source: FieldQuota.Source,
            _ quota: inout FieldQuota
        ) {
            for field in differences {
                counts[Action.changeField.rawValue, default: 0] += 1
                guard quota.admits(field.path, from: source) else { continue }
                let (old, new) = Self.fromFirstDifference(field)
                list(.changeField, key, name: field.path, old: old, new: new)
            }
        }

        private static func fromFirstDifference(_ field: JSONDifference) -> (old: String?, new: String?) {
            guard let old = field.old?.printable, let new = field.new?.printable,
                max(old.utf8.count, new.utf8.count) > valueLimitBytes
            else { return (field.old, field.new) }
            let skipped = zip(old.unicodeScalars, new.unicodeScalars).prefix { $0 == $1 }.count - contextLength
            guard skipped > 0 else { return (field.old, field.new) }
            func rest(_ text: String) -> String { "..." + String(text.unicodeScalars.dropFirst(skipped)) }
            return (rest(old), rest(new))
        }

        mutating func add(_ action: Action, _ item: InboxItem, of key: ClusterName) {
            add(action, key, name: item.timer?.text, old: untypedJSON(item.message))
        }

        mutating func add(_ action: Action, _ job: StartedJob) {
            let kind = String(decoding: job.id.kind.bytes.dropFirst(ClusterName.jobPrefix.utf8.count), as: UTF8.self)
            add(
                action,
                job.starter.key,
                name: "\(kind) \(job.id.key.text)",
                old: untypedJSON(job.stored.bytes)
            )
        }

        /// - Parameter digests: of the stored values that the request's own digest does not cover.
        mutating func identify(_ request: Repair.Request, _ digests: UInt64...) {
            id = String(digests.reduce(request.digest) { $0.mixed &+ $1 }.mixed, radix: 16)
        }
    }
}
