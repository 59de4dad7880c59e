import ConclaveProgram
import ConclaveSystem
import Foundation

/// Shows the status once a second, until a signal ends the process or the output cannot be written.
///
/// A terminal shows only the newest table. Servers that do not answer do not end the watch.
func watchStatus(_ options: AdminOptions, _ write: (String) -> Void) -> ExitCode {
    let clearsScreen = FileDescriptor.standardOutput.isTerminal && !options.json
    while StandardStreams.isOutputComplete {
        var table = ""
        do { _ = try showStatus(options) { table += $0 } } catch {
            table = AdminTable(["errors"], [[error.message]]).output(json: options.json)
        }
        if clearsScreen { StandardStreams.writeOutput(Array("\u{1B}[H\u{1B}[J".utf8)) }
        write(options.json ? table : "\(Date.now.ISO8601Format())  (Ctrl-C stops)\n\(table)\n")
        Thread.sleep(forTimeInterval: 1)
    }
    return .ioError
}
