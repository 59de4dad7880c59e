import ConclaveKeyValue
import ConclaveRaft
import ConclaveTestSupport
import RaftCore
import Testing

@Suite(.admitted(.computing)) struct ServerTroubleTests {
    @Test("a reply that repeats a large value is not expanded for another server")
    func repeatedValue() throws {
        let value = RESPReply.bulk(Bytes(repeating: 7, count: 1 << 20))
        let sizeBytes = KeyValueMachine.encode([.array(Array(repeating: value, count: 100))]).count
        #expect(sizeBytes < 1000)
    }

    @Test("a server whose disk hangs reports it", arguments: [false, true])
    func stalledDisk(isStalled: Bool) {
        var status = RaftStatus(id: NodeID(1), configuration: Configuration(voters: [NodeID(1)]))
        status.isDiskStalled = isStalled
        let facts = ClusterInfo(conclaveVersion: "", clusterID: "", incarnation: 1, status: status)
        #expect(KeyValueMachine.encode([facts.info])[...].text.contains("the disk does not respond") == isStalled)
    }
}
