import ClockTestSupport
import Conclave
import ConclaveTestSupport
import Testing

/// Runs the examples of the manual. `Scripts/rules/examples` compares them with its pages.
@Suite struct DocumentationTests {
    @Test("the examples in the articles run")
    func examplesRun() async throws { try await withPauselessClock(runExamples) }

    private func runExamples() async throws {
        try await GettingStarted.bank()
        try await GettingStarted.branch()
        try await GettingStarted.heartbeat()
        try await DeliveryAndOrder.run()
        try await SupervisionArticle.run()
        try await AgentsArticle.run()
        try await BlockingArticle.run()
        try await NamesGroupsPools.run()
        try await ObservabilityArticle.run()
        try await FromSwiftActors.run()
        try await HookExamples.run()
        try await MessageExamples.run()
        try await HostingArticle.run()
        try await ServiceExamples.run()
        try await BridgeExamples.run()
        #if os(Linux)
            await #expect(processExitsWith: .success) { try await withPauselessClock(SurvivingTraps.run) }
        #endif
    }
}
