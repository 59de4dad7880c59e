import ConclaveNet
import ConclaveProgram
import ConclaveStoreNode

#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

extension SecretFile {
    /// Reads the file that `option` names. Nil if the option is not given.
    init?(_ option: String, in arguments: ScannedArguments) throws(UsageError) {
        guard let path = arguments.values[option] else { return nil }
        func refusal(_ text: String) -> UsageError { UsageError(message: "\(option): \(text)", verb: arguments.verb) }
        guard let file = fopen(path, "rb") else { throw refusal("cannot open \(path): \(errorText(errno))") }
        defer { fclose(file) }
        var status = stat()
        var buffer = [UInt8](repeating: 0, count: Self.maximumSizeBytes + 1)
        let count = Int(fread(&buffer, 1, Self.maximumSizeBytes + 1, file))
        guard ferror(file) == 0, fstat(fileno(file), &status) == 0 else {
            throw refusal("cannot read \(path): \(errorText(errno))")
        }
        guard arguments.verb != .cluster || status.st_mode & S_IFMT == S_IFREG else {
            throw refusal("each server reads \(path) when it starts, so pass a regular file")
        }
        var bytes = buffer.prefix(count)
        while bytes.last == UInt8(ascii: "\n") || bytes.last == UInt8(ascii: "\r") { bytes.removeLast() }
        guard !bytes.isEmpty, count <= Self.maximumSizeBytes else {
            let fault = bytes.isEmpty ? "is empty" : "has more than \(Self.maximumSizeBytes) bytes"
            throw refusal("\(path) \(fault). To make a secret: \(Self.recipe("FILE"))")
        }
        self.init(path: path, secret: Secret(bytes), isReadableByAll: status.st_mode & S_IROTH != 0)
    }
}
