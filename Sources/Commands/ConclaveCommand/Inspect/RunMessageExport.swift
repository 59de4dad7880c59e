import ConclaveAdmin
import ConclaveCluster
import ConclaveInspector
import ConclaveProgram
import ConclaveSystem
import ConclaveText

/// Carries out `conclave inspect messages`. Returns the output.
func exportMessages(_ repair: InspectRepair, _ client: InspectorClient, isJSON: Bool, hints: inout String)
    throws(CommandFailure) -> String
{
    let path = repair.words.count > 2 ? repair.words[2] : "-"
    // The file may have the only copy of messages that were dropped.
    if path != "-", !repair.isForced, FileSystem.exists(path) {
        throw CommandFailure(
            code: .errorReply,
            message: "\(path.printable) exists. Choose another name, or add --force"
        )
    }
    var count = 0
    var storedFormCount = 0
    var last: UInt64 = 0
    try saveFile(at: path) { (write) throws(CommandFailure) in
        var progress = ProgressLine()
        defer { progress.clear() }
        while true {
            let page = try client.ask(repair.target("messages", ["after": "\(last)"]), for: MessagePage.self).value
            try write(Array(page.messages.map(\.line).joined().utf8))
            count += page.messages.count
            storedFormCount += page.messages.count(where: \.isStoredForm)
            guard count > 0 else {
                throw CommandFailure(code: .errorReply, message: "this key has no messages. Check the kind and the key")
            }
            last = page.messages.last?.id ?? last
            // A key that keeps getting messages would never give an empty page.
            guard page.hasMore else { return }
            progress.show("saved \(count) messages")
        }
    } check: { _ in
    }
    if storedFormCount > 0 {
        hints += "\(storedFormCount) messages have isStoredForm, because this server cannot read them. "
        hints += "conclave inspect send may refuse them\n"
    }
    hints += "To remove exactly these messages, run conclave inspect drop with --through \(last)\n"
    guard path != "-" else { return "" }
    return isJSON ? #"{"count":\#(count),"last":\#(last)}"# + "\n" : "saved \(count) messages to \(path.printable)\n"
}

extension DurableRepairs.StoredMessage {
    fileprivate var line: String {
        let reason = setAsideReason.map { #","setAsideReason":\#($0.jsonQuoted)"# } ?? ""
        let form = isStoredForm ? #","isStoredForm":true"# : ""
        return #"{"id":\#(id),"message":\#(json)\#(form)\#(reason)}"# + "\n"
    }
}
