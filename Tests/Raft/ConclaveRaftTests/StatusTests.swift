import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveRaft

@Suite("Status", .admitted(.computing)) struct StatusTests {
    @Test("the status never shows an applied entry that is not committed and in the log")
    func order() {
        let board = StatusCache(RaftStatus(id: NodeID(1), configuration: .unknown))
        board.update {
            $0.lastIndex = LogIndex(4)
            $0.commitIndex = LogIndex(2)
        }
        for applied in 1...UInt64(6) {
            board.setApplied(LogIndex(applied), sizeBytes: 0)
            let status = board.current
            #expect(status.appliedIndex == LogIndex(applied))
            #expect(status.commitIndex == LogIndex(max(applied, 2)) && status.lastIndex == LogIndex(max(applied, 4)))
        }
    }
}
