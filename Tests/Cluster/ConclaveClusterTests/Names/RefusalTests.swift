import ConclaveCluster
import ConclaveNet
import ConclaveTestSupport
import Testing

@Suite(.admitted(.realTime)) struct RefusalTests {
    private static let secret = Secret("the secret of this test".utf8)

    private func start(_ options: ActorClusterOptions) async throws -> ActorCluster {
        var options = options
        options.lease = .seconds(20)
        options.storage = .memory()
        return try await ActorCluster(options, in: ActorSystem("refusing", workers: 2, failureOutput: .none))
    }

    private func refusal(on cluster: ActorCluster) async throws -> ClusterStatus.Refusal {
        while true {
            if let refusal = cluster.status.refusals.first, refusal.count > 1 { return refusal }
            try await Task.sleep(for: .milliseconds(10))
        }
    }

    // Real sockets.
    @Test(
        "both servers show why one refuses the other",
        .proves("cluster-13"),
        arguments: [ClusterStatus.Refusal.Reason.secret, .encryption, .otherCluster, .otherServer]
    )
    func reasons(reason: ClusterStatus.Refusal.Reason) async throws {
        let secret = reason == .otherCluster ? nil : Self.secret
        var founder = ActorClusterOptions(secret: secret, directory: "", isNewCluster: true)
        if reason == .encryption { founder.encryption = .off }
        let first = try await start(founder)
        var options = ActorClusterOptions(joiningAs: NodeID(2), secret: secret, directory: "")
        switch reason {
        case .secret: options.secret = Secret("the secret of another test".utf8)
        case .encryption: options.encryption = .required
        default: options.name = "others"
        }
        let second = try await start(options)
        try await first.add(second.id, at: second.address, timeout: .seconds(120))

        let outbound = try await refusal(on: first)
        #expect(outbound.reason == reason && outbound.isByPeer && !outbound.isInbound)
        #expect(outbound.server == second.id && outbound.address == second.address)
        #expect(first.status.description.contains(outbound.description))
        let inbound = try await refusal(on: second)
        #expect(inbound.reason == reason && !inbound.isByPeer && inbound.isInbound && inbound.address == "127.0.0.1")
        #expect(inbound.server == (reason == .otherCluster ? first.id : nil))
        #expect(second.status.encryption == (secret == nil ? .off : options.encryption))
        for server in [first, second] { await server.system.shutdown() }
    }

    private let member = RefusalList.Peer(NodeID(2), address: "b:7101", isInbound: false)

    private func stranger(_ host: Int) -> RefusalList.Peer { .init(nil, address: "10.0.0.\(host)", isInbound: true) }

    @Test("strangers fill only their own part of the list, and entries expire", .proves("cluster-13"))
    func bounded() {
        var list = RefusalList()
        list.record(.refusedByPeer(.version), of: member, at: 0)
        for host in 0..<200 { list.record(.refused(.badMagic), of: stranger(host), at: 1) }
        #expect(list.entries(at: 1).map(\.peer) == (184..<200).reversed().map(stranger) + [member])
        #expect(list.entries(at: RefusalList.lifetime.nanoseconds).count == RefusalList.limit)
    }

    @Test("only refusals are counted, and a working connection settles them")
    func settling() {
        var list = RefusalList()
        for failure in [LinkFailure.refused(.version), .timeout, .closed, .refused(.version)] {
            list.record(failure, of: member, at: 0)
        }
        for host in 1...2 { list.record(.encryption(.handshake("no shared group")), of: stranger(host), at: 0) }
        #expect(list.entries(at: 0).map(\.count) == [1, 1, 2])
        list.recordAccepted(RefusalList.Peer(member.id, address: stranger(1).address, isInbound: true))
        #expect(list.entries(at: 0).map(\.peer) == [stranger(2), member])
        list.recordAccepted(member)
        #expect(list.entries(at: 0).map(\.peer) == [stranger(2)])
    }
}
