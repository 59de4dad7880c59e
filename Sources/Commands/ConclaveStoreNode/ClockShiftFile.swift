package import ConclaveProgram
import ConclaveRaft
import ConclaveSystem

/// A file with the seconds to add to a server's time of day, so that a test can give one server a wrong clock.
///
/// It has one signed number of 4 bytes, little endian, and is overwritten in place.
package enum ClockShiftFile {
    package static func write(seconds: Int, to path: String) throws(CommandFailure) {
        let file = try attempt("create \(path)", FileDescriptor.open(path, [.writeOnly, .create], permissions: 0o666))
        defer { file.close() }
        let bytes = withUnsafeBytes(of: Int32(clamping: seconds).littleEndian) { Array($0) }
        try attempt("write \(path)", file.writeAll(bytes))
    }

    /// A clock that reads the file at each use. The file stays open until the process ends.
    static func clock(reading path: String?) throws(CommandFailure) -> AgreedClock {
        guard let path else { return AgreedClock() }
        let file: FileDescriptor
        do { file = try .open(path, [.readOnly, .nonBlocking]) } catch {
            throw CommandFailure(code: .ioError, message: "--clock-shift-file: cannot open \(path): \(error)")
        }
        guard seconds(in: file) != nil else {
            file.close()
            throw CommandFailure(code: .dataError, message: "--clock-shift-file: \(path) must have exactly 4 bytes")
        }
        return AgreedClock(timeOfDay: { AgreedClock.systemTimeOfDay() + (seconds(in: file) ?? 0) * 1_000_000 })
    }

    private static func seconds(in file: FileDescriptor) -> Int64? {
        var number: Int64 = 0
        let count = withUnsafeMutableBytes(of: &number) { try? file.read(at: 0, into: $0) }
        guard count == 4 else { return nil }
        return Int64(Int32(truncatingIfNeeded: Int64(littleEndian: number)))
    }
}
