#if os(Linux)
    import Conclave
    import ConclaveNet
    import ConclaveTestSupport
    import Glibc
    import SocketTestSupport
    import Testing

    /// In a separate process, because it counts the threads and descriptors of the whole process.
    @Suite(.admitted(.alone), .timeLimit(.minutes(3))) struct IdleListenerTests {
        @Test("300 idle systems that listen keep no thread, and still answer", .proves("task-9"))
        func manySystems() async {
            await #expect(processExitsWith: .success) {
                var limit = rlimit()
                getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
                limit.rlim_cur = max(limit.rlim_cur, 4096)
                try #require(setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0)
                try await serve(systems: 1)  // Dispatch opens its own descriptors
                let descriptors = try openDescriptors()
                try await serve(systems: 300)
                #expect(try descriptorsReturn(to: descriptors))
            }
        }
    }

    private func serve(systems count: Int) async throws {
        let servers = try (0..<count).map { _ in try EchoServer(.workers) }
        try await waitForNoThreads()
        let clients = try servers.map { try RawClient(to: $0.address) }
        for round: UInt8 in 1...3 {
            for client in clients { #expect(send([round], on: client.socket) == .bytes(1)) }
            for client in clients {
                try #require(blockUntilReady(client.socket, for: .readable))
                #expect(receive(1, on: client.socket).1 == [round])
            }
            try await waitForNoThreads()
        }
        for server in servers { try await server.system.clock.sleep(for: .milliseconds(1)) }
        for server in servers { await server.stop() }
    }

    private func waitForNoThreads() async throws {
        let end = ContinuousClock.now + .seconds(45)
        while DispatchThreads.inUse > 0, ContinuousClock.now < end { await Task.yield() }
        try #require(DispatchThreads.inUse == 0)
    }
#endif
