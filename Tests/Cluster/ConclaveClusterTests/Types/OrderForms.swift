import ConclaveCluster

/// The fields of an order in one build.
protocol OrderForm: Codable, Sendable {
    static var version: Int { get }
    static var removedFields: Set<String> { get }
    /// The stored path of `amount`.
    static var path: String { get }

    init()
    var visits: Int { get set }
    var amount: Int { get set }
}

extension OrderForm {
    static var version: Int { 0 }
    static var removedFields: Set<String> { [] }
    static var path: String { "amount" }
}

protocol RaisedOrderForm: OrderForm {}

extension RaisedOrderForm { static var version: Int { 1 } }

/// The changes of *Changing your types*, and their likely mistakes. All begin with `First`.
enum OrderForms {
    struct Line: Codable { var count = 1, note: String? = "fragile" }
    struct BareLine: Codable { var count = 1 }
    struct RemarkedLine: Codable { var count = 1, remark: String? = "fragile" }
    struct TaggedLine: Codable { var count = 1, note: String? = "fragile", tag: String? = "gift" }
    struct WeighedLine: Codable { var count = 1, note: String? = "fragile", weight = 2 }

    struct First: OrderForm { var visits = 0, amount = 0, step = "open", lines = [Line()] }
    struct Added: OrderForm { var visits = 0, amount = 0, step = "open", lines = [Line()], tag = "gift" }
    struct AddedToLines: OrderForm { var visits = 0, amount = 0, step = "open", lines = [TaggedLine()] }
    struct RequiredInLines: OrderForm { var visits = 0, amount = 0, step = "open", lines = [WeighedLine()] }
    struct RemovedInVersion: OrderForm { var visits = 0, amount = 0, lines = [Line()] }
    struct Unlisted: RaisedOrderForm { var visits = 0, amount = 0, lines = [Line()] }
    struct UnlistedInLines: RaisedOrderForm { var visits = 0, amount = 0, step = "open", lines = [BareLine()] }
    struct RenamedInLines: RaisedOrderForm { var visits = 0, amount = 0, step = "open", lines = [RemarkedLine()] }
    struct RenamedInVersion: OrderForm { var visits = 0, amount = 0, stage = "", lines = [Line()] }
    struct Retyped: RaisedOrderForm { var visits = 0, amount = 0, step = 0, lines = [Line()] }

    struct Removed: RaisedOrderForm {
        static let removedFields: Set = ["step", "lines.note"]
        var visits = 0, amount = 0, lines = [BareLine()]
    }

    struct Renamed: OrderForm {
        enum CodingKeys: String, CodingKey { case visits, amount, stage = "step", lines }
        var visits = 0, amount = 0, stage = "open", lines = [Line()]
    }

    struct RenamedAndRaised: RaisedOrderForm {
        static let path = "total"
        enum CodingKeys: String, CodingKey { case visits, amount = "total", step, lines }
        var visits = 0, amount = 0, step = "open", lines = [Line()]
    }

    struct ForgottenKey: RaisedOrderForm, HasUnstoredProperties {
        static let unstoredProperties: Set = ["step"]
        enum CodingKeys: CodingKey { case visits, amount, lines }
        var visits = 0, amount = 0, step = "", lines = [Line()]
    }

    struct ForgottenInDecoder: RaisedOrderForm, HasUnstoredProperties {
        static let unstoredProperties: Set = ["step"]
        var visits = 0, amount = 0, step = "", lines = [Line()]

        init() {}
        init(from decoder: any Decoder) throws {
            let rest = try Unlisted(from: decoder)
            visits = rest.visits
            amount = rest.amount
            lines = rest.lines
        }
    }

    struct Converted: RaisedOrderForm {
        struct Step: Codable {
            var name = "open"

            init() {}
            init(from decoder: any Decoder) throws {
                name =
                    try (try? String(from: decoder))
                    ?? decoder.container(keyedBy: CodingKeys.self).decode(String.self, forKey: .name)
            }
        }
        var visits = 0, amount = 0, step = Step(), lines = [Line()]
    }

    struct CaughtError: RaisedOrderForm {
        struct Step: Codable {
            var number = 0

            init() {}
            init(from decoder: any Decoder) { number = (try? Int(from: decoder)) ?? 0 }
            func encode(to encoder: any Encoder) throws { try number.encode(to: encoder) }
        }
        var visits = 0, amount = 0, step = Step(), lines = [Line()]
    }

    struct ConvertedCase: RaisedOrderForm {
        enum Step: String, Codable {
            case opened

            init(from decoder: any Decoder) throws {
                _ = try String(from: decoder)
                self = .opened
            }
        }
        var visits = 0, amount = 0, step = Step.opened, lines = [Line()]
    }

    struct RenamedCase: RaisedOrderForm {
        enum Step: String, Codable { case opened }
        var visits = 0, amount = 0, step = Step.opened, lines = [Line()]
    }

    struct ForgottenInEncoder: RaisedOrderForm {
        var visits = 0, amount = 0, step: String?, lines = [Line()]

        func encode(to encoder: any Encoder) throws {
            try Unlisted(visits: visits, amount: amount, lines: lines).encode(to: encoder)
        }
    }

    struct Fallback: OrderForm {
        enum Step: String, Codable {
            case unknown

            init(from decoder: any Decoder) throws { self = try Self(rawValue: String(from: decoder)) ?? .unknown }
        }
        var visits = 0, amount = 0, step = Step.unknown, lines = [Line()]
    }

    struct WithoutCase: OrderForm { var visits = 0, amount = 0, step = RenamedCase.Step.opened, lines = [Line()] }
    struct OptionalStep: OrderForm { var visits = 0, amount = 0, step: String?, lines = [Line()] }
    struct RequiredStep: RaisedOrderForm { var visits = 0, amount = 0, step = "open", lines = [Line()] }
    struct TagList: OrderForm { var visits = 0, amount = 0, tags = ["gift", "gift"] }
    struct TagSet: RaisedOrderForm { var visits = 0, amount = 0, tags = Set<String>() }
}

/// A durable agent, and so a durable actor.
struct ListingOrder<Form: OrderForm>: DurableAgentState {
    struct Visit: AgentFunction {
        static var name: String { "visit" }
        var amount: Int?

        func callAsFunction(_ order: inout ListingOrder<Form>) -> Int {
            order.form.visits += 1
            if let amount { order.form.amount = amount }
            return order.form.amount
        }
    }

    static var kind: String { "order" }
    static var version: Int { Form.version }
    static var removedFields: Set<String> { Form.removedFields }
    static var functions: [any AgentFunction<Self>.Type] { [Visit.self] }

    var form = Form()

    init() {}
    init(from decoder: any Decoder) throws { form = try Form(from: decoder) }
    func encode(to encoder: any Encoder) throws { try form.encode(to: encoder) }
}
