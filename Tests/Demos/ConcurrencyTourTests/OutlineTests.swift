// The tour's outline, its options and its page.

import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveConcurrencyTour

@Suite("The outline and the page", .admitted(.alone), .timeLimit(.minutes(1)))
struct OutlineTests {
    @Test("each approach and each question belongs to a heading of the tour")
    func headings() {
        #expect(Outline.entries.count == Approach.all.count + Question.all.count, "a heading is not in the outline")
        #expect(Set(Outline.entries.map(\.name)).count == Outline.entries.count, "two entries have the same name")
    }

    @Test("arguments choose what runs, and wrong ones are named")
    func options() throws {
        #expect(try Options([]).entries.count == Outline.entries.count)
        let some = try Options(["agents", "--html", "page.html", "actors", "--quick"])
        #expect(some.entries.map(\.name) == ["actors", "agents"])
        #expect(some.html == "page.html")
        for wrong in ["nonsense", "--nonsense"] {
            let error = #expect(throws: UsageError.self) { try Options([wrong]) }
            #expect(error?.text.contains(wrong) == true)
        }
        #expect(throws: UsageError.self) { try Options(["--html"]) }
    }

    @Test("the page shows times, answers and code, and needs no other file")
    func page() throws {
        let temporary = try TemporaryDirectory.created()
        let path = temporary["tour.html"]
        let question = Question(
            name: "question",
            text: "Is 1 < 2?",
            heading: "Actors",
            measure: { _ in Finding(columns: [], rows: [], answer: "") },
            file: Approach.agents.file
        )
        var results = Results()
        results.times["actors"] = [.sum: .milliseconds(1234), .transfers: .milliseconds(20)]
        results.findings["question"] = Finding(
            columns: ["", "memory"],
            rows: [
                .init(name: "threads", values: [.init(amount: 10_000, unit: "kB")]),
                .init(name: "actors", values: [.init(amount: 2_500, unit: "kB")]),
            ],
            answer: "Yes."
        )
        let page = try Page(path: path, entries: [.approach(.actors), .question(question)])
        try page.write(results, Jobs(.small))
        let html = try String(contentsOfFile: path, encoding: .utf8)
        for text in ["1.23 s", "does not fit", "Is 1 &lt; 2?", "10,000 kB", "width:25.0%", "Account: Behavior"] {
            #expect(html.contains(text), "\(text)")
        }
        #expect(!html.contains("src=") && !html.contains("<link"))
    }

    @Test("a page that cannot be written is reported before the tour starts")
    func badPath() {
        let error = #expect(throws: PageError.self) { try Page(path: "/nonexistent/page.html", entries: []) }
        #expect(error?.description == "cannot write /nonexistent/page.html: No such file or directory")
    }

    @Test("numbers are written with three digits and commas")
    func numbers() {
        let numbers = [0, 0.012345, 1.2345, 12.345, 123.45, 12_345.6]
        #expect(numbers.map(number) == ["0", "0.0123", "1.23", "12.3", "123", "12,346"])
        #expect(Duration.milliseconds(1500).text == "1.5 s")
    }
}
