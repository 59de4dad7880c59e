import ConclaveKeyValue
import ConclaveRaft

extension AdminCommand {
    /// Nil if a server would not read these words as a change.
    init?(words: [String]) {
        let request = RESPRequest(words.map { Array($0.utf8) })
        guard case .cluster(.administrate(let command))? = try? Command.parse(request) else { return nil }
        self = command
    }
}
