import ConclaveTestSupport
import ConclaveInspector
import Foundation
import Testing

/// Never called, because its port may be in use.
private func example(_ system: ActorSystem, _ cluster: ActorCluster) throws -> String {
    let inspector = try Inspector.start(on: .loopback(port: 7080), in: system, cluster: cluster)
    return inspector.url
}

@Suite("The inspector's article")
struct ArticleTests {
    @Test("the example is compiled")
    func exampleIsCompiled() throws {
        let article = repositoryRoot.appending(
            path: "Sources/Commands/ConclaveInspector/ConclaveInspector.docc/ConclaveInspector.md"
        )
        let blocks = try String(contentsOf: article, encoding: .utf8).components(separatedBy: "```swift\n").dropFirst()
        let source = try String(contentsOfFile: #filePath, encoding: .utf8)
        #expect(blocks.map { source.contains($0.components(separatedBy: "```")[0]) } == [true])
    }
}
