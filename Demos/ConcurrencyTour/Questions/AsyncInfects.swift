// Three functions call each other, and then the innermost one has to wait for an answer. This file has them in each
// style, and counts the lines that changed.

import Conclave
import Foundation

extension Question {
    static let asyncInfects = Question(
        name: "async-infects",
        text: "How much code changes when the innermost function has to wait?",
        heading: "Callbacks",
        measure: { _ in
            let order = [3, 1, 4, 1, 5]
            let expected = Direct.invoice(for: order)
            let system = ActorSystem("invoices")
            let clerk = try system.spawn { Messages() }
            let invoices = [
                try await onOwnThread { BlockingCalls.invoice(for: order) },
                await AsyncAwait.invoice(for: order),
                await withCheckedContinuation { done in Callbacks.invoice(for: order) { done.resume(returning: $0) } },
                try await withCheckedThrowingContinuation { done in
                    Promises.invoice(for: order).whenSettled { done.resume(with: $0) }
                },
                try await clerk.ask { .invoice(order, $0) },
            ]
            await system.shutdown()
            guard invoices.allSatisfy({ $0 == expected }) else {
                throw WrongResult(description: "the invoices differ: \(invoices)")
            }

            let source = try String(contentsOfFile: #filePath, encoding: .utf8)
            let before = try lines(of: "Direct", in: source)
            let styles = [
                "Blocking calls": "BlockingCalls", "Async functions": "AsyncAwait", "Callbacks": "Callbacks",
                "Promises": "Promises", "Actor messages": "Messages",
            ]
            let changes = try styles.map { style, type in
                let difference = try lines(of: type, in: source).difference(from: before)
                let lost = difference.removals.count { change in
                    if case .remove(_, let line, _) = change { line.contains("func ") } else { false }
                }
                return (name: style, lines: difference.insertions.count, signatures: lost)
            }
            .sorted { ($0.lines, $0.name) < ($1.lines, $1.name) }
            let functions = before.count { $0.contains("func ") }
            let infected = changes.filter { $0.signatures == functions }.map(\.name)
            let spared = changes.filter { $0.signatures == 0 }.map(\.name)
            return Finding(
                columns: ["Style", "New or changed lines", "Changed signatures"],
                rows: changes.map { change in
                    Finding.Row(
                        name: change.name,
                        values: [change.lines, change.signatures].map { Finding.Value(amount: Double($0), unit: "") }
                    )
                },
                answer: """
                    \(functions) functions in \(before.count) lines call each other. The innermost one now has to wait \
                    for an answer. All signatures changed with: \(list(infected)). No signature changed with: \
                    \(list(spared)). \(changes[0].name) needed the fewest new or changed lines (\(changes[0].lines)), \
                    and \(changes[changes.count - 1].name) the most (\(changes[changes.count - 1].lines)).
                    """
            )
        },
        file: #filePath
    )
}

private func list(_ names: [String]) -> String { names.isEmpty ? "no style" : names.joined(separator: ", ") }

/// The lines between the braces of a type in this file, without comments and empty lines.
private func lines(of type: String, in source: String) throws -> [String] {
    let all = source.split(separator: "\n")
    guard let start = all.firstIndex(where: { $0.contains(" \(type)") && $0.hasPrefix("private") }),
        let end = all[start...].firstIndex(of: "}")
    else { throw WrongResult(description: "there is no type \(type) in \(#filePath)") }
    return all[(start + 1)..<end].map { $0.trimmingCharacters(in: .whitespaces) }.filter { !$0.hasPrefix("//") }
}

/// Prices that are stored elsewhere. Each style has its own way to ask for one.
private enum Store {
    static func price(_ item: Int) -> Int { 10 * item }

    static func price(_ item: Int, _ then: @escaping @Sendable (Int) -> Void) {
        DispatchQueue.global().async { then(price(item)) }
    }

    static func price(_ item: Int) async -> Int {
        await withCheckedContinuation { answer in price(item) { answer.resume(returning: $0) } }
    }
}

// MARK: Before: the price is in memory

private enum Direct {
    static func price(of item: Int) -> Int {
        10 * item
    }

    static func total(of order: [Int]) -> Int {
        var total = 0
        for item in order { total += price(of: item) }
        return total
    }

    static func invoice(for order: [Int]) -> String {
        let total = total(of: order)
        return "\(order.count) items, \(total) euros"
    }
}

// MARK: After: the store is asked for the price

private enum BlockingCalls {
    static func price(of item: Int) -> Int {
        Store.price(item)
    }

    static func total(of order: [Int]) -> Int {
        var total = 0
        for item in order { total += price(of: item) }
        return total
    }

    static func invoice(for order: [Int]) -> String {
        let total = total(of: order)
        return "\(order.count) items, \(total) euros"
    }
}

private enum AsyncAwait {
    static func price(of item: Int) async -> Int {
        await Store.price(item)
    }

    static func total(of order: [Int]) async -> Int {
        var total = 0
        for item in order { total += await price(of: item) }
        return total
    }

    static func invoice(for order: [Int]) async -> String {
        let total = await total(of: order)
        return "\(order.count) items, \(total) euros"
    }
}

private enum Callbacks {
    static func price(of item: Int, then: @escaping @Sendable (Int) -> Void) {
        Store.price(item, then)
    }

    static func total(of order: [Int], then: @escaping @Sendable (Int) -> Void) {
        // A loop cannot wait for a callback, so each callback asks for the next price.
        @Sendable func add(_ rest: ArraySlice<Int>, to total: Int) {
            guard let item = rest.first else { return then(total) }
            price(of: item) { add(rest.dropFirst(), to: total + $0) }
        }
        add(order[...], to: 0)
    }

    static func invoice(for order: [Int], then: @escaping @Sendable (String) -> Void) {
        total(of: order) { total in
            then("\(order.count) items, \(total) euros")
        }
    }
}

private enum Promises {
    static func price(of item: Int) -> Promise<Int> {
        Promise { Store.price(item) }
    }

    static func total(of order: [Int]) -> Promise<Int> {
        Promise.all(order.map { price(of: $0) }).then { $0.reduce(0, +) }
    }

    static func invoice(for order: [Int]) -> Promise<String> {
        total(of: order).then { total in
            "\(order.count) items, \(total) euros"
        }
    }
}

private struct Messages: Behavior {
    enum Message {
        case invoice([Int], Reply<String>)
        case priced([Int], ArraySlice<Int>, total: Int, Reply<String>)
    }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .invoice(let order, let reply):
            context.myself.send(.priced(order, order[...], total: 0, reply))
        case .priced(let order, let rest, let total, let reply):
            guard let item = rest.first else { return reply("\(order.count) items, \(total) euros") }
            let myself = context.myself
            Store.price(item) { price in
                myself.send(.priced(order, rest.dropFirst(), total: total + price, reply))
            }
        }
    }
}
