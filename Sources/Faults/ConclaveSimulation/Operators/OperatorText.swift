internal import ConclaveRaft
internal import RaftCore

/// Operators' requests and their results in a trace, such as `promote n4, remove n1 at n2: refused, …`.
enum OperatorText {
    static func text(_ command: AdminCommand) -> String {
        switch command {
        case .transferLeadership(let target): "transfer" + (target.map { " to \($0)" } ?? "")
        case .change(let steps): steps.map { "\(action($0)) \($0.id)" }.joined(separator: ", ")
        }
    }

    private static func action(_ step: ConfigurationStep) -> String {
        switch step {
        case .add, .addLearner: "add"
        case .promote: "promote"
        case .demote: "demote"
        case .remove: "remove"
        case .describe: "describe"
        }
    }

    static func text(_ result: AdminResult) -> String {
        switch result {
        case .success: "done"
        case .failure(.refused(let refusal)): "refused, \(refusal)"
        case .failure(.request(.notDone(let refusal))): "not done, \(refusal)"
        case .failure(.request(.unknown(let doubt))): "unknown, \(doubt)"
        case .failure(.request(.notAdmitted(let gap))): "refused, \(gap)"
        case .failure(.request(.session(let refusal))): "refused, \(refusal)"
        }
    }
}
