import ConclaveCluster
import ConclaveHTTP
import ConclaveInspector
import ConclaveProgram

/// Runs `retry`, `discard` or `cancel`, and returns the output.
func runIntervention(_ options: InspectOptions, _ client: InspectorClient, summary: String) throws(CommandFailure)
    -> String
{
    // Without `dry-run`, a server may answer without the plan.
    let query = HTTPQuery.text(["dry-run": options.isDryRun ? "1" : "0", "plan": options.plan])
    let target = options.target + "&" + query
    let (report, json) = try client.ask(target, for: InterventionReport.self, isChange: !options.isDryRun, body: [])
    guard !options.json else { return json }
    let result = report.plan.steps.isEmpty ? "nothing has changed" : summary
    return (options.isDryRun ? RepairRun.dryRunResult : result) + "\n\(report.plan)\n"
}
