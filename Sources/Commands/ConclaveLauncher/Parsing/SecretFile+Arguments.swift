import ConclaveNet
import ConclaveProgram
package import ConclaveStoreNode

extension SecretFile {
    /// Reads the file that `option` names. Without the option, it reads `fallback`, or else is nil.
    package init?(_ option: String, in arguments: ScannedArguments, fallback: String? = nil) throws(UsageError) {
        guard let path = arguments.values[option] ?? fallback else { return nil }
        func refusal(_ text: String) -> UsageError {
            UsageError(message: "\(option): \(text)", subcommand: arguments.subcommand)
        }
        let file = InputFile(path)
        if file.isStandardInput, let other = Self.otherReader(than: option, in: arguments) {
            throw refusal("standard input is already used for \(other). Pass a file")
        }
        let content: [UInt8]
        do { content = try file.start(count: Self.maximumSizeBytes + 1) } catch { throw refusal(error.message) }
        guard arguments.subcommand != .cluster || file.isRegular else {
            throw refusal("each server reads \(path) when it starts, so pass a regular file")
        }
        var bytes = content[...]
        while bytes.last == UInt8(ascii: "\n") || bytes.last == UInt8(ascii: "\r") { bytes.removeLast() }
        guard !bytes.isEmpty, content.count <= Self.maximumSizeBytes else {
            let fault = bytes.isEmpty ? "is empty" : "has more than \(Self.maximumSizeBytes) bytes"
            throw refusal("\(file.name) \(fault). To make a secret: \(Self.recipe("FILE"))")
        }
        self.init(
            path: file.isStandardInput ? file.name : path,
            secret: Secret(bytes),
            isReadableByAll: file.isReadableByAll
        )
    }

    private static func otherReader(than option: String, in arguments: ScannedArguments) -> String? {
        if arguments.subcommand == .cluster { return "the servers' input" }
        if arguments.subcommand == .client, arguments.words.isEmpty { return "the commands" }
        if arguments.has("--until-stdin-closes") { return "--until-stdin-closes" }
        let others = ["--password-file", "--cluster-secret-file", "--old-secret-file"]
        return others.first { $0 != option && arguments.values[$0] == "-" }
    }
}
