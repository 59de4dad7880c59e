import ConclaveClusterState

/// A server's two clocks at the moment when it writes or reads a packet.
struct PacketTime {
    /// In nanoseconds of the process's clock.
    let now: Nanoseconds
    /// Nil until the server has compared its clock with a majority.
    let agreed: Microseconds?
}

/// What routers and owners send each other. The first byte is 1, and changes with the format.
///
/// Calls travel with their times: how long the ask has waited, and how long it still may. If one of them has a
/// trace, they also travel with their traces.
enum Packet: Sendable {
    case calls([RoutedCall])
    case outcomes([(number: UInt64, outcome: CallOutcome)])
    /// The sender stops, and asks the router to send it nothing more.
    case shutdownNotice
    /// The router has the outcomes of all calls that it sent to the server that stops.
    case settled

    /// The second byte. See "Between actors" in Internals/Formats.md.
    fileprivate enum Kind: UInt8 {
        case outcomes = 2
        case shutdownNotice, settled, calls, callsWithTraces
    }

    static let service: UInt8 = 1
    /// A packet with one call or outcome is at most this much larger than the message or the answers.
    static let overheadBytes = 4096
    /// Space for the calls or outcomes of a packet. It saves the first four reallocations.
    static let usualCount = 16
    private static let targetBytes = 32 << 10

    /// Splits the packet, so that only a single call or outcome makes one larger than `targetBytes`.
    ///
    /// - Parameter time: only calls need it.
    func encoded(from sender: ServerProcess, to process: UInt64, at time: PacketTime? = nil) -> [[UInt8]] {
        func split<Part>(_ kind: Kind, _ parts: [Part], _ put: (Part, inout FieldWriter) -> Void) -> [[UInt8]] {
            var packets = [[UInt8]]()
            var writer = FieldWriter()
            writer.reserve(
                bytes: min(64 + parts.count * (kind == .outcomes ? 16 : FieldWriter.usualEntryBytes), Self.targetBytes)
            )
            writer.put(byte: 1)
            writer.put(byte: kind.rawValue)
            writer.put(sender.server.rawValue, sender.process, process)
            if kind == .calls || kind == .callsWithTraces { writer.put(short: time?.agreed ?? 0) }
            let headerBytes = writer.bytes.count
            for part in parts {
                let size = writer.bytes.count
                put(part, &writer)
                guard size > headerBytes, writer.bytes.count > Self.targetBytes else { continue }
                let full = exchange(&writer, with: FieldWriter()).bytes
                packets.append(Array(full[..<size]))
                writer.put(raw: Array(full[..<headerBytes] + full[size...]))
            }
            packets.append(writer.bytes)
            return packets
        }
        switch self {
        case .calls(let calls):
            guard let time else { preconditionFailure("calls travel with their times") }
            let hasTraces = calls.contains { $0.call.trace != nil }
            return split(hasTraces ? .callsWithTraces : .calls, calls) { entry, writer in
                writer.put(entry.call.actor)
                writer.put(optional: entry.call.request?.id)
                writer.put(blob: entry.call.message)
                writer.put(short: entry.call.number)
                writer.put(short: entry.epoch)
                writer.putTimes(of: entry.call, at: time.now)
                if hasTraces { writer.put(blob: Array((entry.call.trace ?? "").utf8)) }
            }
        case .outcomes(let outcomes):
            return split(.outcomes, outcomes) { entry, writer in
                writer.put(short: entry.number)
                writer.put(entry.outcome)
            }
        case .shutdownNotice: return split(.shutdownNotice, [Void]()) { _, _ in }
        case .settled: return split(.settled, [Void]()) { _, _ in }
        }
    }

    /// Returns nil if the packet is for an earlier start of this server.
    static func decode(_ bytes: [UInt8], for process: UInt64, at time: PacketTime)
        throws(UnreadableClusterData) -> (Self, ServerProcess)?
    {
        var from = FieldReader(bytes[...])
        let format = try from.byte()
        let code = try from.byte()
        try from.require(format == 1)
        let sender = try ServerProcess(server: from.server(), process: from.number())
        guard try from.number() == process else { return nil }
        guard let kind = Kind(rawValue: code) else { throw UnreadableClusterData() }
        switch kind {
        case .calls, .callsWithTraces:
            let sentAt: Microseconds = try from.short()
            var calls: [RoutedCall] = []
            calls.reserveCapacity(usualCount)
            // By the agreed clocks. It includes a pause of either process.
            let transit =
                sentAt > 0 ? min((time.agreed ?? 0) - min(time.agreed ?? 0, sentAt), Microseconds(count: 1 << 50)) : 0
            while !from.isAtEnd {
                calls.append(
                    try from.call(of: sender, in: kind, transit: transit, at: time.now)
                )
            }
            return (.calls(calls), sender)
        case .outcomes:
            var outcomes: [(number: UInt64, outcome: CallOutcome)] = []
            outcomes.reserveCapacity(usualCount)
            while !from.isAtEnd { outcomes.append(try (from.short(), from.outcome())) }
            return (.outcomes(outcomes), sender)
        case .shutdownNotice: return (.shutdownNotice, sender)
        case .settled: return (.settled, sender)
        }
    }
}

extension FieldWriter {
    /// In nanoseconds. The remaining time is written plus one, and 0 means no limit.
    fileprivate mutating func putTimes(of call: Call, at now: Nanoseconds) {
        let remaining = call.dueAt - min(call.dueAt, now)
        put(short: remaining < Call.longestTime ? remaining + 1 : 0)
        guard let request = call.request else { return }
        put(request.digest)
        put(short: min(Nanoseconds(clamping: now.signed - request.askedAt), Call.longestTime))
    }
}

extension FieldReader {
    fileprivate mutating func call(
        of sender: ServerProcess,
        in kind: Packet.Kind,
        transit: Microseconds,
        at now: Nanoseconds
    )
        throws(UnreadableClusterData) -> RoutedCall
    {
        let actor = try actor()
        let id = try optionalName()
        let message = try blob()
        let number = try short()
        let epoch = try short()
        var expiresAt = Nanoseconds.max
        var digest = MessageDigest()
        var waited = transit.nanoseconds
        if case let remaining = try short() as Nanoseconds, remaining > 0 {
            // A difference of the clocks must not expire a call that is still awaited.
            let certainTransit = (transit - min(transit, DurableLimit.clockSkew)).nanoseconds
            expiresAt = now + (remaining - 1) - min(remaining - 1, certainTransit)
        }
        if id != nil {
            digest = try self.digest()
            waited += try short()
        }
        let request = id.map { Call.Request(id: $0, digest: digest, askedAt: now.signed - waited.signed) }
        let trace = kind == .callsWithTraces ? try blob(atMost: DurableLimit.traceBytes) : []
        let call = Call(
            for: actor,
            request: request,
            message: message,
            expiresAt: expiresAt,
            from: sender,
            number: number,
            trace: trace.isEmpty ? nil : String(decoding: trace, as: UTF8.self)
        )
        return (call, epoch)
    }
}

extension DurableOptions {
    func fitting(_ remote: RemoteOptions) -> DurableOptions {
        var options = self
        options.messageLimitBytes = min(messageLimitBytes, remote.messageLimitBytes - Packet.overheadBytes)
        return options
    }
}
