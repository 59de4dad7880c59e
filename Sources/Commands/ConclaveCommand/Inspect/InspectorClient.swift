import ConclaveAdmin
import ConclaveNet
import ConclaveProgram
import ConclaveSystem
import ConclaveText
import Synchronization

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Sends one blocking request at a time to an inspector.
struct InspectorClient {
    /// Copies of a client share it.
    private final class History: Sendable { let hasAnswered = Mutex(false) }

    /// Above the inspector's own limits.
    private static let maximumResponseBytes = 16 << 20
    static let portAdvice = "Pass the port that the program has given to Inspector.start: -p PORT"
    private static let stopAdvice = "The server may have stopped. Check that it runs, and try again"
    private static let strangerProblem = "the answer is incomplete, or not an inspector's"
    static let strangerMessage = "\(strangerProblem). \(portAdvice)"

    let address: HostAddress
    let password: Secret?
    /// The path below which a proxy serves the inspector.
    var prefix = ""
    var timeoutSeconds = 15
    private let history = History()

    /// An answer has shown that the port is right.
    private var advice: String { history.hasAnswered.withLock { $0 } ? Self.stopAdvice : Self.portAdvice }

    /// Returns the value and its JSON. A change or a request with a body is a POST.
    func ask<Value: Decodable>(_ target: String, for type: Value.Type, isChange: Bool = false, body: [UInt8]? = nil)
        throws(CommandFailure) -> (value: Value, json: String)
    {
        let descriptor = try open(target, body: isChange ? body ?? [] : body)
        defer { descriptor.close() }
        let answer = try Self.decode(
            response(from: descriptor, isChange: isChange),
            as: type,
            isChange: isChange,
            advice: advice
        )
        history.hasAnswered.withLock { $0 = true }
        return answer
    }

    /// Sends a request, which is a POST if it has a body. The caller must close the connection.
    func open(_ target: String, body: [UInt8]?) throws(CommandFailure) -> FileDescriptor {
        let isPost = body != nil
        // With version 1.0, a proxy sends no chunks, and closes the connection after the response.
        var lines = ["\(isPost ? "POST" : "GET") \(prefix)\(target) HTTP/1.0", "Host: \(address)"]
        if isPost { lines.append("Content-Length: \(body?.count ?? 0)") }
        if let password {
            lines.append("Authorization: Basic " + Data("conclave:".utf8 + password.revealed).base64EncodedString())
        }
        let head = Array((lines + ["", ""]).joined(separator: "\r\n").utf8)
        let descriptor = try RESPClient.connect(
            host: address.host,
            port: address.port,
            timeoutSeconds: timeoutSeconds,
            advice: advice
        )
        try? descriptor.set(.blockingTimeout(seconds: timeoutSeconds))
        do { try descriptor.writeAll(head + (body ?? [])) } catch {
            descriptor.close()
            throw CommandFailure(code: .unavailable, message: "the connection failed: \(error)")
        }
        return descriptor
    }

    static func decode<Value: Decodable>(
        _ response: [UInt8],
        as type: Value.Type,
        isChange: Bool,
        advice: String = portAdvice
    ) throws(CommandFailure) -> (value: Value, json: String) {
        let lost = isChange ? ExitCode.unknownOutcome : .unavailable
        if isTruncated(response) {
            throw CommandFailure(code: lost, message: "the connection ended before a complete answer. \(stopAdvice)")
        }
        // A port of another protocol may close the connection too.
        if response.isEmpty {
            let more = advice == stopAdvice ? "" : ". If it does, the port may not be an inspector's: pass -p PORT"
            throw CommandFailure(code: lost, message: "the connection ended without an answer. \(stopAdvice)\(more)")
        }
        let strangerMessage = "\(strangerProblem). \(advice)"
        let stranger = CommandFailure(code: lost, message: strangerMessage, cause: InspectorFault.stranger)
        guard response.starts(with: "HTTP/1.".utf8), let gap = response.firstRange(of: Array("\r\n\r\n".utf8)),
            let status = Int(String(decoding: response.dropFirst(9).prefix(3), as: UTF8.self))
        else { throw stranger }
        let body = response[gap.upperBound...]
        let text = String(decoding: body, as: UTF8.self)
        if status == 200 {
            guard let value = try? JSONDecoder().decode(type, from: Data(body)) else { throw stranger }
            return (value, text)
        }
        let reason = text.trimmed.printable(limitBytes: 1200)
        // A proxy or another web server has answered. Only a failure of a proxy may hide a change.
        let head = String(decoding: response[..<gap.lowerBound], as: UTF8.self).lowercased().split { $0 == "\r\n" }
        if status != 401, !head.contains(where: { $0.hasPrefix("content-type: text/plain") }) {
            let message = "the answer has the status \(status), and is not an inspector's. \(advice)"
            throw CommandFailure(code: (300..<500).contains(status) ? .unavailable : lost, message: message)
        }
        let fault = InspectorFault(head: head)
        switch status {
        case 401:
            throw CommandFailure(
                code: .errorReply,
                message: "the password is missing or wrong: pass --password-file FILE"
            )
        case 404 where fault == .stranger:
            throw CommandFailure(code: .unavailable, message: strangerMessage, cause: fault)
        case 400..<500: throw CommandFailure(code: .errorReply, message: reason, cause: fault)
        case 503: throw CommandFailure(code: .unavailable, message: reason)
        default: throw CommandFailure(code: lost, message: reason)
        }
    }

    /// Whether the response is HTTP that ends within its head, or before its stated length.
    private static func isTruncated(_ response: [UInt8]) -> Bool {
        guard response.starts(with: "HTTP/1.".utf8) else { return false }
        guard let gap = response.firstRange(of: Array("\r\n\r\n".utf8)) else { return true }
        let head = String(decoding: response[..<gap.lowerBound], as: UTF8.self).lowercased().split { $0 == "\r\n" }
        let name = "content-length: "
        let length = head.first { $0.hasPrefix(name) }.flatMap { Int($0.dropFirst(name.count)) }
        return response.count - gap.upperBound < length ?? 0
    }

    /// Reads until the inspector closes the connection.
    private func response(from descriptor: FileDescriptor, isChange: Bool) throws(CommandFailure) -> [UInt8] {
        let seconds = timeoutSeconds
        func lost(_ reason: String) -> CommandFailure {
            guard isChange else { return CommandFailure(code: .unavailable, message: reason) }
            return CommandFailure(code: .unknownOutcome, message: "\(reason). The change may have been made")
        }
        var response = [UInt8]()
        var chunk = [UInt8](repeating: 0, count: 64 << 10)
        while true {
            let count: Int
            do { count = try descriptor.read(into: &chunk) } catch {
                throw lost(error == .wouldBlock ? "no answer within \(seconds) s" : "the connection failed: \(error)")
            }
            if count == 0 { return response }
            guard response.count + count <= Self.maximumResponseBytes else {
                throw lost("the answer has more than \(Self.maximumResponseBytes) bytes")
            }
            response += chunk[..<count]
        }
    }
}
