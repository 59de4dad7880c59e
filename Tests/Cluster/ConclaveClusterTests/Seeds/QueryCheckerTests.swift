import ConclaveTestSupport
import Testing

@testable import ConclaveSimulator

@Suite(.admitted(.computing)) struct QueryCheckerTests {
    /// Their tags are [2, 3], [nil, 3], [], [1, 2] and [2, 3]. Their sizes are 1, 2, 3, 4 and 0.
    private let steps = [5, 1, 2, 3, 4]

    @Test("a read must not show a ticket whose deletion was acknowledged")
    func deletion() throws {
        var model = TicketModel()
        model.confirm(8)
        _ = model.beginStep()
        try model.observe([5, 6, 7, 8, 4], of: "a read", since: 8) { $0 }
        try model.observe([5, 6, 7, 8, 0], of: "a read", since: 8) { $0 }
        #expect(throws: Violation.self) { try model.observe([5, 6, 7, 8, 4], of: "a read", since: model.known) { $0 } }
    }

    @Test("the filter lists a ticket once, at its lowest entry within the bounds")
    func bounds() {
        func found(_ query: TicketQuery) -> [Int] { query.page(among: steps, after: nil).steps }
        #expect(found(TicketQuery()) == [1, 2, 3, 4, 5])
        #expect(found(TicketQuery(above: 1)) == [4, 5, 3, 1])
        #expect(found(TicketQuery(below: 2)) == [3])
        #expect(found(TicketQuery(tag: TicketQuery.noTag)) == [1, 2])
        #expect(found(TicketQuery(tag: 3, from: 1, through: 2, isDescending: true)) == [1, 5])
        #expect(TicketQuery(tag: 2).count(among: [5, 1, 2, 0, 4]) == 2)
    }

    @Test("the filter continues behind a page's last ticket, also after its deletion")
    func pages() {
        let query = TicketQuery(limit: 2)
        #expect(query.page(among: steps, after: nil) == TicketQuery.Page(steps: [1, 2], hasMore: true))
        #expect(query.page(among: [5, 1, 2, 0, 4], after: 3) == TicketQuery.Page(steps: [4, 5], hasMore: false))
        #expect(query.page(among: steps, after: 4) == TicketQuery.Page(steps: [5], hasMore: false))
    }
}
