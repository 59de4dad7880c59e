import ConclaveFaultSites
import Synchronization

/// Plants a bug in associations from outside, by changing the frames that arrive. Only simulations run this code.
package final class FrameBug: Sendable {
    /// One direction between two processes.
    private struct Link {
        var association: [Endpoint] = []
        var frameCount: UInt64 = 0
        var lastRecords: [[UInt8]] = []
    }

    private let bug: PlantedBug
    private let links = Mutex<[[UInt64]: Link]>([:])

    /// Nil unless such a bug is planted on the calling thread.
    package init?() {
        guard let bug = [PlantedBug.ignoredGap, .twiceAfterReconnect].first(where: \.fires) else { return nil }
        self.bug = bug
    }

    package func change(_ frame: UnsafeRawBufferPointer) -> [UInt8] {
        var reader = RecordReader(frame)
        guard var header = try? FrameHeader(from: &reader), !header.isHello else { return Array(frame) }
        let records = Array(frame.suffix(reader.remaining))
        let processes = [header.sender.process, header.receiver.process]
        var link = links.withLock { $0[processes] } ?? Link()
        var repeated: [UInt8] = []
        if link.association != [header.sender, header.receiver] {
            if bug == .twiceAfterReconnect { repeated = link.lastRecords.flatMap(\.self) }
            link = Link(association: [header.sender, header.receiver])
        }
        if bug == .ignoredGap { header.sequence = link.frameCount }
        link.frameCount += 1
        if (1..<4096).contains(records.count) { link.lastRecords = link.lastRecords.suffix(15) + [records] }
        links.withLock { [link] in $0[processes] = link }
        var changed: [UInt8] = []
        header.write(to: &changed)
        return changed + repeated + records
    }
}
