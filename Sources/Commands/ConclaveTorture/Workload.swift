import ConclaveKeyValue
import ConclaveLinearizability
import ConclaveSeededRandom

/// Decides which calls the clients make, and records them. A few keys are in use at a time, so that clients collide.
struct Workload {
    struct OpenCall {
        var command: [String]
        fileprivate var key: Int
        fileprivate var number: Int
    }

    /// The numbers of the keys that take new calls. A key's number decides its model.
    private var current: [Int]
    /// The current keys, and earlier ones with open calls.
    private var keys: [Int: any RecordedKey] = [:]
    private var random: SplitMix64
    /// The number of write-only clients. There are equally many read-only clients.
    private let writers: Int

    /// Clients are numbered from 1, and assigned to the servers in turn.
    init(clients: Int, servers: Int, seed: UInt64) {
        // A client that waits for a read cannot see a faulty server accept a write, and vice versa. So each server gets
        // one client of each kind, if there are enough.
        writers = clients >= 2 * servers ? servers : 0
        current = Array(0..<3 * ((clients + 15) / 16))
        random = SplitMix64(seed: seed)
    }

    mutating func begin(client: Int, at time: UInt64) -> OpenCall {
        let place = Int.random(in: current.indices, using: &random)
        let number = current[place]
        var key = keys.removeValue(forKey: number) ?? Self.newKey(number)
        let writes = client <= 2 * writers ? client <= writers : Bool.random(using: &random)
        let call = key.begin(client: client, writes: writes, at: time, &random)
        keys[number] = key
        if key.isFull { current[place] += current.count }
        return OpenCall(command: call.command, key: number, number: call.number)
    }

    /// Returns the call's key too, if its history is now complete.
    mutating func end(
        _ call: OpenCall,
        reply: RESPReply?,
        at time: UInt64
    ) -> (result: CallResult, complete: (any RecordedKey)?) {
        guard var key = keys.removeValue(forKey: call.key) else { preconditionFailure("a call ended twice") }
        let result = key.end(call.number, reply: reply, at: time)
        if key.openCalls == 0, !current.contains(call.key) { return (result, key) }
        keys[call.key] = key
        return (result, nil)
    }

    /// The keys that `end` has not returned.
    var remainingKeys: [any RecordedKey] { keys.sorted { $0.key < $1.key }.map(\.value) }

    private static func newKey(_ number: Int) -> any RecordedKey {
        switch number % 3 {
        case 0: KeyHistory(RegisterModel(), number: number)
        case 1: KeyHistory(CounterModel(), number: number)
        default: KeyHistory(ListModel(), number: number)
        }
    }
}
