import ConclaveCluster
import ConclaveHTTP
import ConclaveInspector
import ConclaveProgram

/// Runs `retry`, `discard` or `cancel`, and returns the output.
func runIntervention(_ options: InspectOptions, _ client: InspectorClient, summary: String) throws(CommandFailure)
    -> String
{
    func post(_ target: String) throws(CommandFailure) -> (value: InterventionReport, json: String) {
        try client.ask(target, for: InterventionReport.self, isChange: !options.isDryRun, body: [])
    }
    let query = HTTPQuery.text(["dry-run": options.isDryRun ? "1" : "0", "plan": options.plan])
    let answer: (value: InterventionReport, json: String)
    do { answer = try post(options.target + "&" + query) } catch {
        // An inspector of release 0.4.0 or earlier has no plans, and refuses these parameters.
        guard error.inspectorFault == .refused(.unknownParameter), !options.isDryRun, options.plan == nil else {
            throw error
        }
        answer = try post(options.target)
    }
    guard !options.json else { return answer.json }
    let result = answer.value.plan?.steps.isEmpty == true ? "nothing has changed" : summary
    return (options.isDryRun ? RepairRun.dryRunResult : result) + "\n" + (answer.value.plan.map { "\($0)\n" } ?? "")
}
