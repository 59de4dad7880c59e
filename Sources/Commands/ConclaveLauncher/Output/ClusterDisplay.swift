import ConclaveNet
import ConclaveProgram
import ConclaveStoreNode
import ConclaveSystem
import ConclaveText

/// Prints cluster events to standard output: a live table on a terminal, otherwise one text or JSON line each.
struct ClusterDisplay {
    enum Style: Equatable {
        case json
        case lines
        case table
    }

    private let output: LauncherOutput
    private let style: Style
    private let introduction: String
    private var shown: [String] = []

    init(_ plan: ClusterPlan, options: ClusterOptions, output: LauncherOutput) {
        self.output = output
        style = options.json ? .json : (FileDescriptor.standardOutput.isTerminal ? .table : .lines)
        introduction = Self.introduction(plan, options, program: ProgramFile.typed)
    }

    static func introduction(_ plan: ClusterPlan, _ options: ClusterOptions, program: String) -> String {
        let first = plan.servers[0].clientPort
        let last = plan.servers[plan.servers.count - 1].clientPort
        let address = plan.access.host.with(port: first)
        let local = plan.access.localAddress(port: first)
        let host = local == .loopback(port: first) ? "" : " -h \(local.host)"
        let file = plan.access.passwordFile?.path
        let redis = (file.map { "REDISCLI_AUTH=$(cat \($0)) " } ?? "") + "redis-cli\(host)"
        let client = "\(program) client\(host)" + (file.map { " --password-file \($0)" } ?? "")
        let ports = first == last ? "server on \(address)" : "servers on \(address)-\(last)"
        return """
            Conclave \(conclaveVersion): \(plan.servers.count) \(ports), data and logs in \(options.dataDirectory). Ctrl-C stops.
            Next, in another terminal:
              \(redis) -p \(first) SET greeting hello
              \(redis) -p \(last) GET greeting
            or, without redis-cli:
              \(client) -p \(first) SET greeting hello

            """
    }

    func begin() {
        if style != .json { output.write(introduction + "\n") }
    }

    func announce(_ announcement: Announcement) {
        switch style {
        case .json:
            if let line = announcement.jsonLine { output.write(line + "\n") }
        case .lines:
            output.write(announcement.sentence.printableLines + "\n")
        case .table:
            if announcement.isShownAboveTable { insert(announcement.sentence.printableLines) }
        }
    }

    mutating func show(_ table: ClusterTable) {
        guard style == .table else { return }
        let lines = table.lines.map(\.printable)
        guard lines != shown else { return }
        defer { shown = lines }
        output.write(eraseTable + lines.map { $0 + "\n" }.joined())
    }

    private func insert(_ line: String) {
        output.write(eraseTable + line + "\n" + shown.map { $0 + "\n" }.joined())
    }

    /// Moves to the table's first line and clears the screen from there.
    private var eraseTable: String { shown.isEmpty ? "" : "\r\u{1b}[\(shown.count)A\u{1b}[J" }
}
