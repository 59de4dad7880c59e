/// The setting `notify-keyspace-events`: a set of letters.
///
/// `K` and `E` select the two kinds of channel. The others select events. Letters for events that do not occur here are
/// accepted, so that a value for Redis works unchanged.
package struct KeyEventSelection: Hashable, Sendable, CustomStringConvertible {
    /// The first `machineVersion` of the store that keeps this setting.
    static let version = 2
    /// The letters that `A` stands for.
    private static let usual = "g$lshzxetda"
    private static let all = usual + "nocKEmSTIV"
    static let advice = "Invalid event class character. Use 'Ag$lshzxeKEtmdnocaSTIV'."

    private var letters: Set<Character> = []

    init() {}

    init?(_ text: Bytes) {
        letters = Set(Set(text).map { Character(UnicodeScalar($0)) })
        if letters.remove("A") != nil { letters.formUnion(Self.usual) }
        guard letters.allSatisfy(Self.all.contains) else { return nil }
    }

    var selectsChannels: Bool { letters.contains("K") || letters.contains("E") }

    /// The messages that announce an event, in order.
    func messages(_ event: KeyEvent, _ key: Bytes) -> [(channel: Bytes, payload: Bytes)] {
        guard letters.contains(event.flag) else { return [] }
        let name = Bytes(text: event.rawValue)
        var messages: [(channel: Bytes, payload: Bytes)] = []
        if letters.contains("K") { messages.append((Bytes(text: "__keyspace@0__:") + key, name)) }
        if letters.contains("E") { messages.append((Bytes(text: "__keyevent@0__:") + name, key)) }
        return messages
    }

    var text: Bytes { Bytes(text: description) }

    package var description: String {
        let text = Self.all.filter(letters.contains)
        return text.hasPrefix(Self.usual) ? "A\(text.dropFirst(Self.usual.count))" : text
    }
}

// If the leader does not admit `selectKeyEvents`, an announcement brings the selection to all servers: see
// `KeyEventsProposer`. It consists of two reads, so it changes no store, and each build can apply it.
extension KeyEventSelection {
    private static var announcementMark: KeyValueWrite { .read(.length(key: Bytes(text: "notify-keyspace-events"))) }

    /// No other batch begins with two reads.
    var announcement: WriteBatch { WriteBatch([Self.announcementMark, .read(.length(key: text))]) }

    static func announced(by batch: Bytes) -> KeyEventSelection? {
        guard WriteBatch.firstCode(of: batch) == .read, let steps = try? WriteBatchReader.all(batch) else { return nil }
        guard steps.count == 2, steps[0] == announcementMark else { return nil }
        guard case .read(.length(let letters)) = steps[1] else { return nil }
        return KeyEventSelection(letters)
    }
}

extension KeyEventSelection: BatchField {
    func encode(into batch: inout WriteBatch) { batch.put(bytes: text) }

    init(from reader: inout WriteBatchReader) throws(WriteBatchError) {
        guard let selection = KeyEventSelection(try reader.takeBytes()) else { throw .invalidNumber }
        self = selection
    }
}
