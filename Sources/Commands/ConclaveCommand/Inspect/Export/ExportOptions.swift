import ConclaveCluster
import ConclaveLauncher

/// The options of `conclave inspect export`.
struct ExportOptions: Equatable {
    /// Nil for standard output.
    private(set) var path: String?
    private(set) var conditions: [String] = []
    /// Nil for JSON Lines.
    private(set) var dialect: CSVDialect?
    private(set) var positionPath: String?
    private(set) var begins = false

    init() {}

    /// The caller has checked the number of words.
    init(_ arguments: ScannedArguments) throws(UsageError) {
        func refuse(_ message: String) -> UsageError { UsageError(message: message, subcommand: .inspect) }
        path = arguments.words.dropFirst(2).first { $0 != "-" }
        dialect = arguments.has("--semicolons") ? .semicolons : arguments.has("--csv") ? .commas : nil
        dialect?.isRaw = arguments.has("--raw")
        if dialect == nil, arguments.has("--raw") { throw refuse("--raw needs --csv or --semicolons") }
        positionPath = arguments.values["--position"]
        begins = arguments.has("--begin")
        if begins, positionPath == nil { throw refuse("--begin needs --position FILE, which keeps the position") }
        if positionPath == "-" || positionPath == "" { throw refuse("--position needs the name of a file") }
        if positionPath != nil, path == nil {
            throw refuse("with --position, export to a FILE. The reader of a pipe may fail after the position is saved")
        }
        do {
            conditions = try (arguments.repeatedValues["--where"] ?? []).flatMap { try ConditionList.split($0) }
            _ = try KeyFilter(kind: KindName(arguments.words[1], isJob: false), conditions: conditions)
        } catch {
            throw refuse("\(error)")
        }
    }
}
