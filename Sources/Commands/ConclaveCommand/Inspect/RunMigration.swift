import ConclaveCluster
import ConclaveProgram
import ConclaveText

/// Carries out `conclave inspect migrate`. It prints the plan before the first change, and returns the last line.
func runMigration(_ repair: InspectRepair, _ client: InspectorClient, requestID: String, isJSON: Bool)
    throws(CommandFailure) -> String
{
    let target = repair.target("migrate", ["request": requestID])
    var answer = try client.ask(target, for: MigrationProgress.self, body: [])
    let plan = answer.value.planLines.map { $0 + "\n" }.joined()
    guard !repair.isDryRun else { return isJSON ? answer.json : RepairRun.dryRunResult + "\n" + plan }
    if isJSON { StandardStreams.writeError(plan) } else { StandardStreams.writeOutput(Array(plan.utf8)) }
    var progress = ProgressLine()
    defer { progress.clear() }
    while answer.value.phase != .done {
        let migration = answer.value.migration
        progress.show("\(migration)".printable)
        do {
            answer = try client.ask(target, for: MigrationProgress.self, isChange: true, body: Array(answer.json.utf8))
        } catch {
            let skipped = migration.skipped.sorted { $0.key < $1.key }.map { "skipped \($0.jsonQuoted): \($1)" }
            let summary = "\(migration). Repeat the command to convert the rest"
            let lines = [error.message] + (skipped + [summary]).map(\.printable)
            throw CommandFailure(code: error.code, message: lines.joined(separator: "\n"))
        }
    }
    return isJSON ? answer.json : "\(answer.value.migration)".printable + "; no older state is left\n"
}
