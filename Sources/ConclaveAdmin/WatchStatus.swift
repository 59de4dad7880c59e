import ConclaveProgram
import Foundation

/// Shows the status once a second, until a signal ends the process or the output cannot be written.
///
/// A terminal shows only the newest table. Servers that do not answer do not end the watch.
func watchStatus(_ options: AdminOptions, _ write: (String) -> Void) -> ExitCode {
    let clearScreen = isatty(STDOUT_FILENO) == 1 ? "\u{1B}[H\u{1B}[J" : ""
    while StandardStreams.isOutputComplete {
        var table = ""
        do { _ = try showStatus(options) { table += $0 } } catch {
            table = AdminTable(["errors"], [[error.message]]).output(json: options.json)
        }
        write(options.json ? table : "\(clearScreen)\(Date.now.ISO8601Format())  (Ctrl-C stops)\n\(table)\n")
        Thread.sleep(forTimeInterval: 1)
    }
    return .ioError
}
