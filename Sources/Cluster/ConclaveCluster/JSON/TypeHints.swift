import ConclaveClusterState
import ConclaveCoding
import ConclaveText
import Synchronization

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// What a value's type knows and its stored form does not show: which numbers are dates, and which lists have no order.
struct TypeHints: Sendable {
    private var dates: [WireFormat.DatePlace: String] = [:]
    private var order = ListOrder()

    /// Runs the program's code.
    mutating func add(_ value: some Encodable) {
        order.add(value)
        let found = Mutex<[String: Date]>([:])
        let json = try? TypedJSON.text(of: value, isOrdered: false) { date, text, _ in
            if let text { found.withLock { $0[text] = date } }
        }
        let byText = found.withLock { $0 }
        guard !byText.isEmpty, let json, let tree = try? JSONTree(parsing: Array(json.utf8)) else { return }
        add(byText, in: tree, at: [])
    }

    /// The stored form, with dates as text.
    func json(_ bytes: [UInt8], isOrdered: Bool = true) -> String {
        let json = untypedJSON(bytes, dates: dates)
        return isOrdered ? order.sorted(json) : json
    }

    private mutating func add(_ byText: [String: Date], in tree: JSONTree, at path: [String]) {
        switch tree {
        case .word: break
        case .string(let text):
            guard let date = byText[text] else { return }
            dates[.init(path: path, seconds: date.timeIntervalSinceReferenceDate)] = text
        case .array(let elements): for element in elements { add(byText, in: element, at: path) }
        case .object(let members): for member in members { add(byText, in: member.value, at: path + [member.name]) }
        }
    }
}

extension TypeHints {
    /// Runs the program's code.
    init(of value: some Encodable) { add(value) }
}
