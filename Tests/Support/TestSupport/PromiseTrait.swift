package import Testing

/// Names the promises of the manual's reference that a test checks.
///
/// `Scripts/contract` reads the trait from the source, so it must follow the test's title directly:
/// `@Test("title", .proves("mail-1", "mail-3"))`.
package struct PromiseTrait: TestTrait {
    let promises: [String]

    /// The report of a failure prints this.
    package var comments: [Comment] { ["Proves \(promises.joined(separator: ", ")) of the contract."] }
}

extension Trait where Self == PromiseTrait {
    /// The test checks these promises, such as `"mail-1"`.
    package static func proves(_ promises: String...) -> Self { Self(promises: promises) }
}
