import ConclaveCoding
import ConclaveSystem

/// Joins the pieces of large messages. A pure value.
struct Reassembly {
    private struct Stream {
        let number: UInt64
        let totalBytes: Int
        var bytes: [UInt8] = []
        var isComplete = false
    }

    /// Invariant: at most `WireLimit.streams`.
    private var streams: [Stream] = []

    var sizeBytes: Int { streams.reduce(0) { $0 + $1.bytes.count } }

    /// Returns the message after its last piece. Its stream counts against the limit until `close`.
    mutating func add(_ piece: UnsafeRawBufferPointer, to number: UInt64, totalBytes: Int) throws(AssociationEnd)
        -> [UInt8]?
    {
        let index = streams.firstIndex { $0.number == number } ?? streams.count
        if index == streams.count {
            guard index < WireLimit.streams else { throw .malformed("too many large messages are in transit") }
            streams.append(Stream(number: number, totalBytes: totalBytes))
            // The kernel provides the pages only as the pieces arrive.
            streams[index].bytes.reserveCapacity(totalBytes)
            streams[index].bytes.withUnsafeBytes {
                UnsafeRawBufferPointer(start: $0.baseAddress, count: totalBytes).prepareForFilling()
            }
        }
        guard !streams[index].isComplete, streams[index].totalBytes == totalBytes,
            streams[index].bytes.count + piece.count <= totalBytes
        else { throw .malformed("a piece does not fit its message") }
        streams[index].bytes.append(contentsOf: piece)
        guard streams[index].bytes.count == totalBytes else { return nil }
        streams[index].isComplete = true
        defer { streams[index].bytes = [] }
        return streams[index].bytes
    }

    mutating func close(_ number: UInt64) { streams.removeAll { $0.number == number } }
}
