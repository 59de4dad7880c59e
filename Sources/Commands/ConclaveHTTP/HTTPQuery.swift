#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// The parameters of a request, in the form that browsers write: `kind=order&key=a%20b`.
package struct HTTPQuery: Equatable {
    private var values: [String: String] = [:]
    /// All values of the parameter that may be repeated.
    package private(set) var repeatedValues: [String] = []

    /// Refuses other names than the `allowed` ones, text that is not UTF-8, and repeated names except `repeated`.
    package init(_ bytes: [UInt8], allowed: [String], repeated: String? = nil) throws(HTTPRefusal) {
        for pair in bytes.split(separator: UInt8(ascii: "&")) {
            let encodedName = pair.prefix { $0 != UInt8(ascii: "=") }
            let name = try Self.decode(encodedName)
            guard allowed.contains(name) else {
                let known =
                    allowed.isEmpty ? "no parameters" : "only these parameters: \(allowed.joined(separator: ", "))"
                throw .badRequest("This path takes \(known).").with(.unknownParameter)
            }
            let value = try Self.decode(pair.dropFirst(encodedName.count + 1))
            if name == repeated { repeatedValues.append(value) }
            guard values.updateValue(value, forKey: name) == nil || name == repeated else {
                throw .badRequest("The parameter '\(name)' is repeated. Send it once.")
            }
        }
    }

    package subscript(name: String) -> String? { values[name] }

    package func required(_ name: String) throws(HTTPRefusal) -> String {
        guard let text = values[name] else { throw .badRequest("The parameter '\(name)' is missing.") }
        return text
    }

    package func number(_ name: String, in range: ClosedRange<Int>) throws(HTTPRefusal) -> Int? {
        guard let text = values[name] else { return nil }
        guard let number = Int(text), range.contains(number) else {
            throw .badRequest("For '\(name)', send a whole number from \(range.lowerBound) to \(range.upperBound).")
        }
        return number
    }

    /// A query with these parameters. Those without a value are left out.
    package static func text(_ parameters: KeyValuePairs<String, String?>) -> String {
        var url = URLComponents()
        url.queryItems = parameters.compactMap { name, value in value.map { URLQueryItem(name: name, value: $0) } }
        // A URL may have both, but a form reads `+` as a space, and some proxies split a query at `;`.
        return (url.percentEncodedQuery ?? "").replacing("+", with: "%2B").replacing(";", with: "%3B")
    }

    /// `removingPercentEncoding` would link all of Foundation, with ICU, into each program that has an inspector.
    private static func decode(_ encoded: ArraySlice<UInt8>) throws(HTTPRefusal) -> String {
        // Foundation drops a byte order mark at the start, so another character goes first.
        let bytes = "_".utf8 + encoded.map { $0 == UInt8(ascii: "+") ? UInt8(ascii: " ") : $0 }
        // Clients send characters such as `>` as they are, which no URL may have. This escapes all of them but `%`.
        var url = URLComponents()
        url.fragment = String(validating: bytes, as: UTF8.self)
        guard let escaped = url.percentEncodedFragment?.replacing("%25", with: "%"),
            let text = URLComponents(string: "#" + escaped, encodingInvalidCharacters: false)?.fragment, !text.isEmpty
        else { throw .badRequest("The query is not percent-encoded UTF-8.") }
        return String(text.unicodeScalars.dropFirst())
    }
}
