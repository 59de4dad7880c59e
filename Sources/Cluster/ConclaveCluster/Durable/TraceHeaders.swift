import ConclaveClusterState

/// The W3C headers `traceparent` and `tracestate`, and their form as the trace of a ``DurableInstrument``.
///
/// ```swift
/// let headers = TraceHeaders(work.trace)
/// print(headers["traceparent"] ?? "not traced")
/// ```
///
/// A tracer injects its headers into this value, and extracts them from it. See <doc:WebFrontEnds>.
public struct TraceHeaders: Hashable, Sendable {
    private var parent: String?
    private var state: String?

    /// Reads ``text`` or a bare `traceparent`. With nil, there are no headers.
    public init(_ text: String? = nil) {
        let parts = (text ?? "").utf8.split(separator: UInt8(ascii: " "), maxSplits: 1)
        parent = parts.first.map { String(decoding: $0, as: UTF8.self) }
        state = parts.dropFirst().first.map { String(decoding: $0, as: UTF8.self) }
    }

    /// The header `traceparent` or `tracestate`, named in any case. Other headers are not kept.
    public subscript(name: String) -> String? {
        get { ["traceparent": parent, "tracestate": state][name.lowercased()] ?? nil }
        set {
            if name.lowercased() == "traceparent" { parent = newValue }
            if name.lowercased() == "tracestate" { state = newValue }
        }
    }

    /// Both headers in at most 1,024 bytes, for ``DurableInstrument/currentTrace``. Nil without a usable `traceparent`.
    ///
    /// A `tracestate` that does not fit loses whole entries, from its end.
    public var text: String? {
        guard let parent, (1...DurableLimit.traceBytes).contains(parent.utf8.count),
            !parent.utf8.contains(UInt8(ascii: " "))
        else { return nil }
        let available = DurableLimit.traceBytes - parent.utf8.count - 1
        var kept = Array((state ?? "").utf8.prefix(available + 1))
        if kept.count > available { kept = Array(kept[..<(kept.lastIndex(of: UInt8(ascii: ",")) ?? 0)]) }
        return kept.isEmpty ? parent : parent + " " + String(decoding: kept, as: UTF8.self)
    }
}
