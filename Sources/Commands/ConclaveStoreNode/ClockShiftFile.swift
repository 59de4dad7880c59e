package import ConclaveProgram
import ConclaveRaft
import Foundation

/// A file with the seconds to add to a server's time of day, so that a test can give one server a wrong clock.
///
/// It has one signed number of 4 bytes, little endian, and is overwritten in place.
package enum ClockShiftFile {
    package static func write(seconds: Int, to path: String) throws(CommandFailure) {
        let file = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0o666)
        guard file >= 0 else { throw ioFailure("cannot create \(path)", errno) }
        defer { close(file) }
        var number = Int32(clamping: seconds).littleEndian
        guard pwrite(file, &number, 4, 0) == 4 else { throw ioFailure("cannot write \(path)", errno) }
    }

    /// A clock that reads the file at each use. The file stays open until the process ends.
    static func clock(reading path: String?) throws(CommandFailure) -> AgreedClock {
        guard let path else { return AgreedClock() }
        let file = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard file >= 0 else { throw ioFailure("--clock-shift-file: cannot open \(path)", errno) }
        guard seconds(in: file) != nil else {
            close(file)
            throw CommandFailure(code: .dataError, message: "--clock-shift-file: \(path) must have exactly 4 bytes")
        }
        return AgreedClock(timeOfDay: { AgreedClock.systemTimeOfDay() + (seconds(in: file) ?? 0) * 1_000_000 })
    }

    private static func seconds(in file: Int32) -> Int64? {
        var number: Int64 = 0
        guard pread(file, &number, 8, 0) == 4 else { return nil }
        return Int64(Int32(truncatingIfNeeded: Int64(littleEndian: number)))
    }
}
