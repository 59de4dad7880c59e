import ConclaveSystem

/// Swift's runtime keeps a crashed process alive for seconds, to print a backtrace. After a kill in that time, the exit
/// status does not show the crash.
package enum Backtrace {
    private static let variable = "SWIFT_BACKTRACE"

    /// Lets a crash end the process at once, unless the user has configured backtraces.
    static func disabled(in variables: [String: String]) -> [String: String] {
        variables.merging([variable: CurrentProcess.environmentVariable(variable) ?? "enable=no"]) { own, _ in own }
    }

    /// The crash that the runtime announces before a backtrace: `*** Signal 4: Backtracing from 0x5581...`.
    package static func crash(in output: some BidirectionalCollection<UInt8>) -> ChildExit? {
        guard let mark = output.firstRange(of: ": Backtracing from 0x".utf8) else { return nil }
        let number = output[..<mark.lowerBound].suffix(2).drop { $0 == UInt8(ascii: " ") }
        return Int32(String(decoding: number, as: UTF8.self)).map(ChildExit.signal)
    }
}
