/// Reads a body with `Transfer-Encoding: chunked` (RFC 9112, section 7.1). Ignores extensions and trailers.
struct ChunkedBody {
    /// The limit for the bytes between the data of two chunks, before the first, and after the last.
    private static let maximumFramingBytes = 1024

    /// What comes next.
    private enum State: Equatable {
        case size
        case data(missingBytes: Int)
        case endOfData
        case trailer
        case nothing
    }

    private var state = State.size
    private var line: [UInt8] = []
    private var framingBytes = 0
    private var body: [UInt8] = []
    private var limitBytes = HTTPParser.maximumBodyBytes

    /// Returns the body once it is complete.
    ///
    /// - Parameter limit: called before the body grows beyond `HTTPParser.maximumBodyBytes`.
    mutating func append(_ bytes: ArraySlice<UInt8>, limit: () throws(HTTPRefusal) -> Int) throws(HTTPRefusal)
        -> [UInt8]?
    {
        var rest = bytes
        while !rest.isEmpty, state != .nothing {
            if case .data(let missing) = state {
                let part = rest.prefix(missing)
                body += part
                rest.removeFirst(part.count)
                state = part.count == missing ? .endOfData : .data(missingBytes: missing - part.count)
                framingBytes = 0
                continue
            }
            framingBytes += 1
            guard framingBytes <= Self.maximumFramingBytes else { throw .malformed }
            guard let content = try HTTPParser.append(rest.removeFirst(), toLine: &line) else { continue }
            switch state {
            case .size: try beginChunk(content, limit)
            case .endOfData where content.isEmpty: state = .size
            case .trailer: if content.isEmpty { state = .nothing }
            default: throw .malformed
            }
        }
        return state == .nothing ? exchange(&body, with: []) : nil
    }

    private mutating func beginChunk(_ line: ArraySlice<UInt8>, _ limit: () throws(HTTPRefusal) -> Int)
        throws(HTTPRefusal)
    {
        let digits = line.prefix { Unicode.Scalar($0).properties.isASCIIHexDigit }
        let next = line[digits.endIndex...].first { $0 > 0x20 }
        guard next == nil || next == UInt8(ascii: ";"),
            let count = Int(String(decoding: digits, as: UTF8.self), radix: 16)
        else { throw .malformed }
        if count > limitBytes - body.count { limitBytes = try limit() }
        guard count <= limitBytes - body.count else { throw .tooLarge(limitBytes: limitBytes) }
        state = count == 0 ? .trailer : .data(missingBytes: count)
    }
}
