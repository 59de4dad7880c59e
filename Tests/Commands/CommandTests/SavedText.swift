import ConclaveTestSupport
import Foundation

/// The ways in which people and their editors save a text.
enum SavedText {
    /// The same text with other line ends, encodings, blank lines and spaces.
    static func forms(of text: String) -> [(name: String, bytes: [UInt8])] {
        let windows = text.replacing("\n", with: "\r\n")
        let texts = [
            "plain": text, "CRLF": windows, "CR": text.replacing("\n", with: "\r"), "mark": "\u{FEFF}" + windows,
            "final line end": text + "\n", "blank lines": "\n \n" + text.replacing("\n", with: "\n\t\n\n"),
            "indented": " \t" + text.replacing("\n", with: "  \n \t"),
            "joined": text.replacing("\n", with: "\n\u{FEFF}"),
        ]
        var forms = texts.map { (name: $0.key, bytes: Array($0.value.utf8)) }
        for encoding in [String.Encoding.utf16LittleEndian, .utf16BigEndian] {
            forms.append(("\(encoding)", Array(("\u{FEFF}" + windows).data(using: encoding)!)))
        }
        return forms
    }

    /// A text with a letter such as é, in the encodings that no command reads.
    static func refusedForms(of text: String) -> [[UInt8]] {
        let wide: [String.Encoding] = [.utf32LittleEndian, .utf32BigEndian]
        let unmarked = (wide + [.utf16LittleEndian, .utf16BigEndian, .isoLatin1]).map { text.data(using: $0) }
        return (unmarked + wide.map { ("\u{FEFF}" + text).data(using: $0) }).map { Array($0!) }
    }

    /// Calls `body` with the path of a temporary file.
    static func withFile<Value>(_ bytes: some Sequence<UInt8>, _ body: (String) throws -> Value) throws -> Value {
        let folder = try TemporaryDirectory.created()
        try Data(bytes).write(to: URL(filePath: folder["input"]))
        return try body(folder["input"])
    }
}
