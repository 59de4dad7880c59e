import ConclaveSystem

enum ProgramSearch {
    /// A name without a slash is looked up beside the running code, beside its test bundle, and in `PATH`.
    static func path(of program: String) throws(ProcessClusterError) -> String {
        if program.contains("/") { return program }
        let listed = (CurrentProcess.environmentVariable("PATH") ?? "").split(separator: ":").map(String.init)
        let folders = (CurrentProcess.imagePath.map(buildFolders) ?? []) + listed
        let paths = folders.map { "\($0)/\(program)" }
        if let path = paths.first(where: { (try? FileStatus(of: $0))?.isRegular == true }) { return path }
        let advice = "Let the test's target depend on its executable target, or pass a path"
        throw ProcessClusterError(.start, "there is no program '\(program)' beside the test or in PATH. \(advice)")
    }

    /// On macOS, the code is in a bundle such as `debug/Tests.xctest/Contents/MacOS/Tests`, or in a framework such as
    /// `Debug/PackageFrameworks/ConclaveHarness.framework/ConclaveHarness`.
    static func buildFolders(of image: String) -> [String] {
        let parts = image.split(separator: "/", omittingEmptySubsequences: false)
        let bundle = parts.dropLast().lastIndex { $0.hasSuffix(".xctest") || $0 == "PackageFrameworks" }
        return [FileSystem.split(image).directory] + (bundle.map { [parts[..<$0].joined(separator: "/")] } ?? [])
    }
}
