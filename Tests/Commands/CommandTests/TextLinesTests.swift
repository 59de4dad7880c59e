import ConclaveProgram
import ConclaveTestSupport
import ConclaveText
import Foundation
import Testing

@Suite("The reader of text files", .admitted(.realTime))
struct TextLinesTests {
    private static let notText = "this is not text in UTF-8, or in UTF-16 with a byte order mark"

    /// Each line with its number, and then the error if there is one.
    private func read(_ bytes: [UInt8], chunk: Int, _ limits: TextLimits = .faults) -> [String] {
        var reader = TextLines(limits)
        var found: [String] = []
        do {
            for start in stride(from: 0, to: bytes.count + chunk, by: chunk) {
                if start < bytes.count { reader.append(bytes[start...].prefix(chunk)) } else { reader.finish() }
                while let line = try reader.next() { found.append("\(line.number) \(line.text)") }
            }
        } catch {
            found.append(error.description)
        }
        return found
    }

    @Test("every encoding and line end gives the same lines, in chunks of any size")
    func forms() {
        for (name, bytes) in SavedText.forms(of: "one\n\ntwö 😀\nthree") where name != "blank lines" {
            for chunk in [1, 3, 100] {
                #expect(read(bytes, chunk: chunk) == ["1 one", "2 ", "3 twö 😀", "4 three"], "\(name)")
            }
        }
    }

    @Test("random bytes give the same result in chunks of any size")
    func fuzz() {
        var random = TestRandom.seeded()
        let alphabet: [UInt8] = [0, 0, 10, 13, 0x61, 0xFF, 0xFE, 0xEF, 0xBB, 0xBF, 0xD8, 0xDC, 0x1F, 0x8B]
        for _ in 0..<500 {
            let bytes = (0..<random.below(24)).map { _ in alphabet[random.below(alphabet.count)] }
            #expect(read(bytes, chunk: 1 + random.below(5)) == read(bytes, chunk: 100), "\(bytes)")
        }
    }

    @Test("all other encodings get the same message, and yield no line")
    func otherEncodings() {
        for bytes in SavedText.refusedForms(of: "café\nthé\n") {
            let found = read(bytes, chunk: 3)
            #expect(found.count == 1 && found[0].hasPrefix("line 1: " + Self.notText), "\(bytes)")
        }
    }

    @Test("random UTF-16 is read exactly, or refused if it has half a character")
    func randomUnits() {
        var random = TestRandom.seeded()
        let alphabet: [UInt16] = [0x61, 0xE9, 0x0A0D, 0xD83D, 0xDE00, 0xFFFD]
        for _ in 0..<500 {
            let units = (0...random.below(5)).map { _ in alphabet[random.below(alphabet.count)] }
            let bytes = ([0xFEFF] + units).flatMap { [UInt8($0 >> 8), UInt8($0 & 0xFF)] }
            let found = read(bytes, chunk: 1 + random.below(5))
            if let text = String(validating: units, as: UTF16.self) {
                #expect(found == ["1 " + text])
            } else {
                #expect(found.count == 1 && found[0].contains(Self.notText))
            }
        }
    }

    @Test("a client's script may have any bytes in its values, but no other encoding")
    func binaryValues() throws {
        func first(_ bytes: [UInt8]) throws -> [UInt8]? {
            var reader = TextLines(.faults, hasBinaryValues: true)
            reader.append(bytes[...])
            return try reader.next().map { Array($0.bytes) }
        }
        let command = Array(" SET k ".utf8) + [0x22, 0xFF, 0, 13, 0xE9, 0x22]
        #expect(try first(command + [10]) == command && first([10]) == [])
        for bytes in SavedText.refusedForms(of: "SET k é\n") where bytes.contains(0) {
            #expect(throws: TextError.self) { try first(bytes) }
        }
    }

    private func commands(_ bytes: [UInt8], chunk: Int) throws -> [String] {
        var reader = TextLines(.faults, hasBinaryValues: true)
        var found: [String] = []
        for start in stride(from: 0, to: bytes.count + chunk, by: chunk) {
            if start < bytes.count { reader.append(bytes[start...].prefix(chunk)) } else { reader.finish() }
            while let line = try reader.next() { if !line.isBlank { found.append(line.text) } }
        }
        return found
    }

    @Test("a client's script has the same commands with every encoding and line end", arguments: [1, 3, 100])
    func scriptForms(chunk: Int) throws {
        let lines = ["DEL a", #"SET "b'\\" 'c"\''"#, #"SET "d\"" 'e\\''"#, "GET f"]
        for (name, bytes) in SavedText.forms(of: lines.joined(separator: "\n")) {
            #expect(try commands(bytes, chunk: chunk) == lines, "\(name)")
        }
    }

    @Test("in a client's script, a CR between quotes belongs to the value", arguments: [1, 100])
    func quotedReturn(chunk: Int) throws {
        let lines = ["SET a \"1\rDEL b\r\"", "SET a '\\'\r'", "GET a"]
        #expect(try commands(Array(lines.joined(separator: "\r").utf8), chunk: chunk) == lines)
    }

    @Test("a file that is compressed, cut or too large is refused with the cause")
    func refusals() {
        let small = TextLimits(lineBytes: 4, lines: 3, fileBytes: 12)
        let cases: [([UInt8], String)] = [
            ([0x1F, 0x8B, 8, 0], "line 1: " + Self.notText),
            ([0x28, 0xB5, 0x2F, 0xFD], "line 1: " + Self.notText),
            ([0xFF, 0xFE, 0x61, 0, 10, 0, 0x61], "line 2: " + Self.notText),
            ([0xFF, 0xFE, 10, 0, 0x3D, 0xD8], "line 2: " + Self.notText),
            ([0xFF, 0xFE, 10, 0, 0x3D, 0xD8, 0x61, 0], "line 2: " + Self.notText),
            ([0xFE, 0xFF, 0, 10, 0xDE, 0, 0, 10], "line 2: " + Self.notText),
            ([0x61, 10, 0xE9, 10], "line 2: " + Self.notText),
            (Array("a\nbcdef".utf8), "line 2: the file has a line of more than 4 bytes"),
            (Array("\n\n\n\n".utf8), "line 4: the file has more than 3 lines"),
            (Array("abcd\nabcd\nabcd".utf8), "line 3: the file is larger"),
        ]
        for (bytes, message) in cases {
            let last = read(bytes, chunk: 1, small).last ?? ""
            #expect(last.hasPrefix(message))
        }
    }

    @Test("an endless or huge file is refused without being read")
    func huge() throws {
        let endless = #expect(throws: CommandFailure.self) { try InputFile("/dev/zero").readLines(.faults) { _ in } }
        #expect(endless?.code == .dataError)
        try SavedText.withFile([]) { path in
            #expect(truncate(path, 1 << 30) == 0)
            let huge = #expect(throws: CommandFailure.self) { try InputFile(path).readLines(.faults) { _ in } }
            #expect(huge?.message.hasSuffix("the limit of 32 MB") == true)
        }
    }

    @Test("any bytes survive as a string")
    func exactBytes() {
        var random = TestRandom.seeded()
        let pieces: [[UInt8]] = [
            [0x61], [0xFF], [0xC3], [0xA9], [0x80], [0xF4, 0x8F, 0xBB, 0xBF], [0xED, 0xA0, 0x80],
        ]
        for _ in 0..<500 {
            let bytes = (0..<random.below(6)).flatMap { _ in pieces[random.below(pieces.count)] }
            #expect(String(exactly: bytes[...]).exactBytes == bytes)
        }
    }

    @Test("control characters are escaped, and other text stays")
    func printable() {
        let text = "é\u{1B}[2J\r\n\u{7F}\u{9B}\u{202E}"
        #expect(text.printable == #"é\u001b[2J\r\n\u007f\u009b\u202e"#)
        #expect(text.printableLines == text.printable.replacing(#"\n"#, with: "\n"))
        #expect(text.jsonQuoted == "\"\(text.printable)\"")
    }

    @Test("a report never replaces the input, and a failure to write it is returned")
    func reports() throws {
        try SavedText.withFile("input".utf8) { path in
            #expect(symlink(path, path + ".html") == 0)
            #expect(!writeReports([(path + ".html", "page")], input: InputFile(path)))
            #expect(!writeReports([(path + "/below", "page")]))
            #expect(writeReports([(path + ".trace", "trace")], input: InputFile(path)))
            let content = try InputFile(path).start(count: 100)
            #expect(content == Array("input".utf8))
        }
    }
}
