import ConclaveSystem

#if canImport(Glibc)

    import ConclaveTestSupport
    import Glibc
    import Testing

    @testable import Conclave

    @Suite(.admitted(.alone)) struct ProcessorCountTests {
        /// `sched_getaffinity` or `sched_setaffinity`, which Swift does not import.
        private typealias Affinity = @convention(c) (pid_t, Int, UnsafeMutableRawPointer) -> Int32

        private static func find(_ name: String) -> Affinity { unsafeBitCast(dlsym(nil, name), to: Affinity.self) }

        @Test("only processors that this process may use are counted")
        func affinity() async {
            await onOwnThread {
                var allowed = [UInt64](repeating: 0, count: 16)
                let size = allowed.count * MemoryLayout<UInt64>.size
                #expect(Self.find("sched_getaffinity")(0, size, &allowed) >= 0)
                let first = allowed.firstIndex { $0 != 0 } ?? 0
                let processor = allowed[first] & (~allowed[first] + 1)
                allowed = [UInt64](repeating: 0, count: allowed.count)
                allowed[first] = processor
                #expect(Self.find("sched_setaffinity")(0, size, &allowed) == 0)
                #expect(CurrentProcess.processorCount == 1)
            }
        }
    }

#endif
