// The concurrency tour: compares approaches to concurrency and answers questions about them, on this machine.

import Dispatch
import Foundation

@main
struct Tour {
    static func main() {
        let arguments = Array(CommandLine.arguments.dropFirst())
        // A process that forks must have one thread, so nothing concurrent starts before this line.
        if arguments.first == Part.option { Part.runRequested(arguments.dropFirst()) }
        let options: Options
        do {
            options = try Options(arguments)
        } catch {
            complain("\(error.text)\n\n\(Options.usage)", exitCode: 2)
        }
        if options.wantsHelp { return print(Options.usage) }
        if options.wantsList { return print(Outline.list) }
        Task {
            do {
                try await run(options)
                exit(0)
            } catch {
                complain("\(error)", exitCode: 1)
            }
        }
        dispatchMain()
    }

    private static func run(_ options: Options) async throws {
        let page = try options.html.map { try Page(path: $0, entries: options.entries) }
        let start = ContinuousClock.now
        let jobs = Jobs(options.size)
        let text = TextReport(entryCount: options.entries.count)
        var results = Results()
        for entry in options.entries {
            text.begin(entry)
            switch entry {
            case .approach(let approach):
                var times: [Job: Duration] = [:]
                for job in Job.allCases {
                    text.begin(job)
                    times[job] = try await approach.run(job, of: jobs)
                    text.end(times[job])
                }
                results.times[approach.name] = times
            case .question(let question):
                let finding = try await question.measure(options.size)
                text.show(finding)
                results.findings[question.name] = finding
            }
        }
        text.summarize(results, of: options.entries)
        text.show("\nEvery result was checked and is correct. The tour took \((ContinuousClock.now - start).text).\n")
        if let page {
            try page.write(results, jobs)
            text.show("The page is in \(page.path).\n")
        }
    }
}

func complain(_ text: String, exitCode: Int32) -> Never {
    FileHandle.standardError.write(Data("tour: \(text)\n".utf8))
    exit(exitCode)
}
