// The command line.

struct UsageError: Error {
    var text: String
}

struct Options {
    /// What to run, in the order of the tour.
    var entries = Outline.entries
    /// Where to write the page.
    var html: String?
    var size = Size.full
    var wantsList = false
    var wantsHelp = false

    init(_ arguments: [String]) throws(UsageError) {
        var names: Set<String> = []
        var rest = arguments[...]
        while let argument = rest.popFirst() {
            switch argument {
            case "--html":
                guard let path = rest.popFirst() else { throw UsageError(text: "--html takes the name of a file") }
                html = path
            case "--quick": size = .small
            case "--list": wantsList = true
            case "--help", "-h": wantsHelp = true
            case _ where argument.hasPrefix("-"): throw UsageError(text: "there is no option \(argument)")
            default:
                guard entries.contains(where: { $0.name == argument }) else {
                    throw UsageError(text: "there is no approach or question \"\(argument)\"; --list shows all")
                }
                names.insert(argument)
            }
        }
        if !names.isEmpty { entries.removeAll { !names.contains($0.name) } }
    }

    static var usage: String {
        let approaches = Approach.all.map(\.name).joined(separator: ", ")
        let questions = Question.all.map(\.name).joined(separator: ", ")
        return """
            usage: tour [NAME…] [--html FILE] [--list] [--quick]

            Does the same three jobs with each approach to concurrency, and answers common questions by measurement.
            Exits with code 1 if a result is wrong. The whole tour takes less than two minutes on two cores.

              NAME         run only these approaches and questions
              --html FILE  also write a page with tables, charts and the code
              --list       list the approaches and questions by topic
              --quick      use tiny inputs: checks the results, but the times mean nothing

            \("Approaches: \(approaches)".wrapped())

            \("Questions: \(questions)".wrapped())
            """
    }
}
