import ConclaveAdmin
import ConclaveKeyValue
import ConclaveLinearizability
import ConclaveSeededRandom

/// A model that clients can keep in one key of the store.
protocol StoredModel: RecordableModel {
    static var read: Call { get }
    /// - Parameters:
    ///   - number: unique among the key's calls, and below 900.
    ///   - previous: the key's previous write.
    static func write(number: Int, after previous: Call?, _ random: inout SplitMix64) -> Call
    static func command(_ call: Call, key: String) -> [String]
    /// Nil if the reply does not fit the call.
    static func answer(to call: Call, from reply: RESPReply) -> Answer?
}

extension RegisterModel: StoredModel {
    static var read: Call { .read }

    static func write(number: Int, after previous: Call?, _ random: inout SplitMix64) -> Call {
        let choice = Int.random(in: 0..<10, using: &random)
        if choice < 5 { return choice == 0 ? .delete : .write("\(number)") }
        switch previous {
        case .write(let value), .compareAndSet(_, let value): return .compareAndSet(expected: value, new: "\(number)")
        case .read, .delete, nil: return .compareAndSet(expected: nil, new: "\(number)")
        }
    }

    static func command(_ call: Call, key: String) -> [String] {
        switch call {
        case .read: ["GET", key]
        case .write(let value): ["SET", key, value]
        case .delete: ["DEL", key]
        case .compareAndSet(let expected?, let new): ["SET", key, new, "IFEQ", expected]
        case .compareAndSet(nil, let new): ["SET", key, new, "NX"]
        }
    }

    static func answer(to call: Call, from reply: RESPReply) -> Answer? {
        switch (call, reply) {
        case (.read, .null), (.read, .bulk): .value(reply.plainText)
        case (.write, .simple("OK")), (.delete, .integer(0...1)): .done
        case (.compareAndSet, .simple("OK")), (.compareAndSet, .null): .swapped(reply == .ok)
        default: nil
        }
    }
}

extension CounterModel: StoredModel {
    static var read: Call { .read }

    static func write(number: Int, after previous: Call?, _ random: inout SplitMix64) -> Call {
        .add(Int.random(in: 1...9, using: &random))
    }

    static func command(_ call: Call, key: String) -> [String] {
        if case .add(let step) = call { ["INCRBY", key, "\(step)"] } else { ["GET", key] }
    }

    static func answer(to call: Call, from reply: RESPReply) -> Int? {
        switch (call, reply) {
        case (.read, .null): 0
        case (.read, .bulk), (.add, .integer): reply.plainText.flatMap { Int($0) }
        default: nil
        }
    }
}

/// A list is stored as a string of fixed-size elements, so that the reply to APPEND gives the element count.
extension ListModel: StoredModel {
    /// Three digits and a comma.
    private static let elementBytes = 4

    static var read: Call { .read }

    static func write(number: Int, after previous: Call?, _ random: inout SplitMix64) -> Call {
        .append("\(100 + number)")
    }

    static func command(_ call: Call, key: String) -> [String] {
        if case .append(let element) = call { ["APPEND", key, element + ","] } else { ["GET", key] }
    }

    static func answer(to call: Call, from reply: RESPReply) -> Answer? {
        switch (call, reply) {
        case (.read, .null): .elements([])
        case (.read, .bulk(let bytes)): .elements(bytes.text.split(separator: ",").map(String.init))
        case (.append, .integer(let length)) where Int(length).isMultiple(of: elementBytes):
            .count(Int(length) / elementBytes)
        default: nil
        }
    }
}
