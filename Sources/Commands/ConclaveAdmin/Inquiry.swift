package import ConclaveKeyValue
package import ConclaveNet
import ConclaveProgram
import Dispatch
import Synchronization

/// A server's answer, or the reason why it did not answer.
package struct Answer: Sendable {
    var endpoint: String
    var result: Result<RESPReply, CommandFailure>
    /// The request may have reached the server.
    var wasAsked = true

    package var reply: RESPReply? {
        guard case .success(let reply) = result else { return nil }
        if case .failure = reply { return nil }
        return reply
    }

    /// Why the outcome of the request is unknown. Nil if it is known.
    var doubt: String? {
        switch result {
        case .failure(let failure): wasAsked ? failure.message : nil
        case .success(.failure(let error)): error.leavesOutcomeUnknown ? error.code : nil
        case .success: nil
        }
    }

    var fault: String? {
        switch result {
        case .failure(let failure): failure.message.split(separator: ". ").first.map(String.init)
        case .success(.failure(let error)): "\(error.code) \(error.message)"
        case .success: nil
        }
    }
}

/// Sends one request to several servers, each on its own thread, so that a server that hangs does not delay the others.
/// The thread for such a server ends shortly after the deadline.
package final class Inquiry: Sendable {
    /// How long a server may take to accept a connection and to answer HELLO. A healthy server takes milliseconds.
    static let greetingSeconds = 3

    private let words: [String]
    private let password: Secret?
    private let timeoutSeconds: Int
    private let timeouts: TimeoutOverrides
    private let start = DispatchTime.now()
    /// The deadlines of the servers whose answers `next` has not returned, by place.
    private let deadlines = Mutex<[Int: DispatchTime]>([:])
    private let arrived = DispatchSemaphore(value: 0)
    private let answers = Mutex<[(place: Int, answer: Answer)]>([])

    /// `timeoutSeconds` is the overall timeout, starting now.
    init(_ words: [String], _ options: AdminOptions, timeoutSeconds: Int) {
        self.words = words
        password = options.password
        self.timeoutSeconds = timeoutSeconds
        timeouts = options.timeouts
    }

    /// Returns immediately.
    func ask(_ address: HostAddress, place: Int) {
        deadlines.withLock { $0[place] = start + .seconds(timeouts.seconds(timeoutSeconds, for: address)) }
        DispatchQueue(label: "conclave.ask").async { [self] in
            let answer = Self.ask(address, words, password: password, timeoutSeconds: timeoutSeconds, timeouts)
            answers.withLock { $0.append((place, answer)) }
            arrived.signal()
        }
    }

    /// Waits for the next answer. Returns nil if none arrives within `limit` or before the deadline.
    func next(within limit: DispatchTimeInterval? = nil) -> (place: Int, answer: Answer)? {
        let deadline = deadlines.withLock { $0.values.max() } ?? start
        let end = limit.map { min(deadline, .now() + $0) } ?? deadline
        guard arrived.wait(timeout: end) == .success else { return nil }
        let next = answers.withLock { $0.removeFirst() }
        deadlines.withLock { $0[next.place] = nil }
        return next
    }

    /// Asks all servers concurrently. Returns the answers in the order of `addresses`.
    static func askAll(_ addresses: [HostAddress], _ words: [String], _ options: AdminOptions, timeoutSeconds: Int)
        -> [Answer]
    {
        let inquiry = Inquiry(words, options, timeoutSeconds: timeoutSeconds)
        for (place, address) in addresses.enumerated() { inquiry.ask(address, place: place) }
        var answers: [Int: Answer] = [:]
        while answers.count < addresses.count, let next = inquiry.next() { answers[next.place] = next.answer }
        return addresses.enumerated().map { place, address in
            let seconds = options.timeouts.seconds(timeoutSeconds, for: address)
            return answers[place] ?? Answer(endpoint: "\(address)", result: .failure(.noAnswer(within: seconds)))
        }
    }

    /// `timeoutSeconds` applies to each later command.
    static func connect(to address: HostAddress, password: Secret?, timeoutSeconds: Int, _ timeouts: TimeoutOverrides)
        throws(CommandFailure)
        -> RESPClient
    {
        var options = ClientOptions(host: address.host, port: address.port, resp3: true, password: password)
        options.timeoutSeconds = timeouts.seconds(min(timeoutSeconds, greetingSeconds), for: address)
        var connection = try RESPClient.open(options)
        connection.wait(atMost: timeouts.seconds(timeoutSeconds, for: address))
        return connection
    }

    package static func ask(
        _ address: HostAddress,
        _ words: [String],
        password: Secret? = nil,
        timeoutSeconds: Int,
        _ timeouts: TimeoutOverrides = TimeoutOverrides()
    )
        -> Answer
    {
        var wasAsked = false
        do throws(CommandFailure) {
            var connection = try connect(to: address, password: password, timeoutSeconds: timeoutSeconds, timeouts)
            wasAsked = true
            return Answer(endpoint: "\(address)", result: .success(try connection.ask(words)))
        } catch {
            return Answer(endpoint: "\(address)", result: .failure(error), wasAsked: wasAsked)
        }
    }
}

extension CommandFailure {
    static func noAnswer(within seconds: Int) -> CommandFailure {
        CommandFailure(code: .unavailable, message: "no answer within \(seconds) s")
    }
}
