import ClockTestSupport
import Conclave
import ConclaveTestSupport
import Testing

/// Runs the examples of the manual. `Scripts/rules/examples` compares them with its pages.
@Suite(.admitted(.alone)) struct DocumentationTests {
    @Test("the examples in the articles run")
    func examplesRun() async throws { try await withPauselessClock(runExamples) }

    @Test("a kill replaces the connection that hangs in the guide to supervision")
    func hungConnection() async {
        await #expect(processExitsWith: .success) { try await withPauselessClock(BankGuides.replaceHungConnection) }
    }

    private func runExamples() async throws {
        try await BankGuides.run()
        try await HostingArticle.run()
        try await ObservabilityArticle.run()
        try await BridgeExamples.run()
        try await ActorRulesArticle.run()
        try await FromSwiftActors.run()
        #if os(Linux)
            await #expect(processExitsWith: .success) { try await withPauselessClock(BankGuides.surviveTrap) }
        #endif
    }
}
