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
        parameters.compactMap { name, value in value.map { name + "=" + encode($0) } }.joined(separator: "&")
    }

    private static func encode(_ text: String) -> String {
        text.utf8.map { byte in
            let character = Character(Unicode.Scalar(byte))
            if character.isASCII, character.isLetter || character.isNumber { return String(character) }
            return (byte < 16 ? "%0" : "%") + String(byte, radix: 16, uppercase: true)
        }.joined()
    }

    private static func decode(_ encoded: ArraySlice<UInt8>) throws(HTTPRefusal) -> String {
        let refusal = HTTPRefusal.badRequest("The query is not percent-encoded UTF-8.")
        var rest = encoded
        var bytes = [UInt8]()
        func digit() -> Int? { rest.popFirst().flatMap { Character(Unicode.Scalar($0)).hexDigitValue } }
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "%") else {
                bytes.append(byte == UInt8(ascii: "+") ? UInt8(ascii: " ") : byte)
                continue
            }
            guard let high = digit(), let low = digit() else { throw refusal }
            bytes.append(UInt8(high << 4 | low))
        }
        guard let text = String(validating: bytes, as: UTF8.self) else { throw refusal }
        return text
    }
}
