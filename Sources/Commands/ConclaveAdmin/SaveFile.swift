package import ConclaveProgram
import ConclaveRaftLog
import ConclaveSystem
import Dispatch
import Synchronization

/// Passes the content of a file to its argument.
package typealias FileContent = (_ write: ([UInt8]) throws(CommandFailure) -> Void) throws(CommandFailure) -> Void

/// Replaces `path` only with a complete, checked and durable file, which only its owner can read.
///
/// For `-`, it writes the content to standard output, also only when it is complete and checked.
///
/// `check` gets the name under which the content is stored meanwhile. `onSignal` is called on another thread before a
/// signal ends the process.
package func saveFile(
    at path: String,
    fill: FileContent,
    check: (String) throws(CommandFailure) -> Void,
    onSignal: @escaping @Sendable () -> Void = {}
) throws(CommandFailure) {
    try requireRegularFile(path)
    let target = path == "-" ? temporaryName : path
    try withPartialFile(for: target, onSignal: onSignal, fill) { (file) throws(CommandFailure) in
        try check(file.path)
        guard path == "-" else {
            try attempt("write \(path)", file.descriptor.sync())
            try attempt("replace \(path)", FileSystem.rename(file.path, to: path))
            return try synchronizeDirectory(parentDirectory(of: path))
        }
        let source = try attempt("open \(file.path)", FileDescriptor.open(file.path, [.readOnly]))
        defer { source.close() }
        // A closed pipe may end this process.
        file.discard()
        try copy(source, named: file.path) { (bytes) throws(CommandFailure) in
            guard StandardStreams.writeOutput(bytes) else {
                throw CommandFailure(code: .ioError, message: "the output is incomplete")
            }
        }
    }
}

/// Calls `body` with the name of a temporary file that has all of standard input.
package func withCopyOfStandardInput(_ body: (String) throws(CommandFailure) -> Void) throws(CommandFailure) {
    try withPartialFile(for: temporaryName, onSignal: {}) { (write) throws(CommandFailure) in
        try copy(.standardInput, named: "standard input", to: write)
    } use: { (file) throws(CommandFailure) in
        try body(file.path)
    }
}

/// A name that does not exist is accepted too, and so is `-` unless standard output is a terminal.
func requireRegularFile(_ path: String) throws(CommandFailure) {
    if path == "-" {
        guard FileDescriptor.standardOutput.isTerminal else { return }
        throw CommandFailure(code: .usage, message: "a backup is not text. Redirect the output, or pass a file")
    }
    if let status = try? FileStatus(of: path, followsLinks: false), !status.isRegular {
        throw CommandFailure(code: .ioError, message: "\(path) is not a regular file. Pass the name of a file")
    }
}

private var temporaryName: String { (CurrentProcess.environmentVariable("TMPDIR") ?? "/tmp") + "/conclave-backup" }

/// Removes the file at the end, also if a signal asks the process to stop.
private func withPartialFile(
    for target: String,
    onSignal: @escaping @Sendable () -> Void,
    _ fill: FileContent,
    use: (PartialFile) throws(CommandFailure) -> Void
) throws(CommandFailure) {
    let current = Mutex<PartialFile?>(nil)
    let signals = [ProcessSignal.interrupt, .terminate, .hangUp].filter { !$0.isIgnored }
    let watches = signals.map { signal in
        signal.ignore()
        let watch = DispatchSource.makeSignalSource(
            signal: signal.rawValue,
            queue: DispatchQueue(label: "conclave.signal")
        )
        watch.setEventHandler {
            current.withLock { file -> Void in
                file?.discard()
                onSignal()
                CurrentProcess.endAtOnce(code: 128 + signal.rawValue)
            }
        }
        // Until then, the signal would be lost.
        let registered = DispatchSemaphore(value: 0)
        watch.setRegistrationHandler { registered.signal() }
        watch.activate()
        registered.wait()
        return watch
    }
    defer {
        for watch in watches { watch.cancel() }
        for signal in signals { signal.restoreDefault() }
    }
    let file = try current.withLock { (current) throws(CommandFailure) in
        let file = try attempt("create \(target)", PartialFile(for: target))
        current = file
        return file
    }
    // The lock lets a signal's handler end the process, even if `onSignal` makes `fill` fail.
    defer { current.withLock { $0?.discard() } }
    try fill { (bytes) throws(CommandFailure) in try attempt("write \(target)", file.descriptor.writeAll(bytes)) }
    try use(file)
}

private func copy(_ source: FileDescriptor, named name: String, to write: ([UInt8]) throws(CommandFailure) -> Void)
    throws(CommandFailure)
{
    var buffer = [UInt8](repeating: 0, count: 1 << 20)
    while case let count = try attempt("read \(name)", source.read(into: &buffer)), count > 0 {
        try write(Array(buffer[..<count]))
    }
}
