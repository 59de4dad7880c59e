import ConclaveCoding
import ConclaveTestSupport
import Foundation
import Testing

@Suite("Coding: limits and garbage", .admitted(.realTime))
struct CodingLimitTests {
    /// Lists in lists.
    private struct Nest: Codable {
        var children: [Nest] = []

        init(depth: Int) { if depth > 1 { children = [Nest(depth: depth - 1)] } }
        init(from decoder: any Decoder) throws { children = try decoder.singleValueContainer().decode([Nest].self) }

        func encode(to encoder: any Encoder) throws {
            var single = encoder.singleValueContainer()
            try single.encode(children)
        }
    }

    /// Recurses twice without reading or writing anything, and catches the errors.
    private struct Endless: Codable {
        init() {}

        init(from decoder: any Decoder) throws {
            for _ in 0..<2 { _ = try? decoder.singleValueContainer().decode(Endless.self) }
        }

        func encode(to encoder: any Encoder) throws {
            var single = encoder.singleValueContainer()
            for _ in 0..<2 { try? single.encode(self) }
        }
    }

    /// Reads any value, and asks for each path.
    private struct Anything: Decodable {
        init(from decoder: any Decoder) throws {
            _ = decoder.codingPath
            if (try? [String: Anything](from: decoder)) != nil || (try? [Anything](from: decoder)) != nil { return }
            _ = (try? String(from: decoder), try? Float(from: decoder), try? Int8(from: decoder))
        }
    }

    @Test("64 levels are written and read, and 65 are not")
    func depth() throws {
        let deepest = try Coding.encode(Nest(depth: 64))
        _ = try Coding.decode(Nest.self, deepest)
        #expect(Coding.failure { try Coding.encode(Nest(depth: 65)) }?.kind == .tooDeep)
        // The limit holds for values that the type would skip, too.
        let deeper = Coding.wrap(0xA8, [0] + deepest)
        #expect(Coding.failure { try Coding.decode(Coding.Nothing.self, deeper) }?.kind == .tooDeep)
    }

    @Test("the encoder and the decoder agree on which values are levels")
    func innermostValue() throws {
        func nest(_ value: some Encodable) throws -> [UInt8] {
            let writing = Coding.Writing { encoder in
                var list = encoder.unkeyedContainer()
                for _ in 1..<64 { list = list.nestedUnkeyedContainer() }
                try list.encode(value)
            }
            return try Coding.encode(writing)
        }
        _ = try Coding.decode(Anything.self, nest(Data([1])))
        _ = try Coding.decode(Anything.self, nest(Coding.Colour.red))
        #expect(Coding.failure { try nest(Coding.Writing { _ in }) }?.kind == .tooDeep)
    }

    @Test("endless recursion is an error, within the 512 KiB stack of a thread on macOS")
    func endlessRecursion() async {
        let kinds: [CodingFailure.Kind?] = await withCheckedContinuation { continuation in
            let thread = Thread {
                let encoding = Coding.failure { try Coding.encode(Endless()) }
                let decoding = Coding.failure { try Coding.decode(Endless.self, [1]) }
                continuation.resume(returning: [encoding?.kind, decoding?.kind])
            }
            thread.stackSize = 512 << 10
            thread.start()
        }
        #expect(kinds == [.tooDeep, .tooDeep])
    }

    @Test("encoding stops at the limit, even if the type catches the error")
    func stopsEarly() {
        var written = 0
        let writing = Coding.Writing { encoder in
            var list = encoder.unkeyedContainer()
            while written < 1000, (try? list.encode(Coding.Nothing())) != nil { written += 1 }
        }
        #expect(Coding.failure { try Coding.encode(writing, limit: 100) }?.kind == .tooLarge)
        #expect(written <= 50)
    }

    @Test("bytes that no build writes are malformed")
    func malformed() {
        let inputs: [[UInt8]] = [
            [], [1, 1], [0xA9], [0xFF], [0x81, 0], [0xA4, 0], [0xA5], [0xA5, 0x80], [0xA6, 2, 0],
            [0xA6, 0xFF, 0xFF, 0xFF, 0xFF, 0x7F], [0xA7, 0x80, 0x80, 0x80, 0x80, 0x80, 0], [0xA7, 1, 0x80, 0],
            [0xA8, 2, 1, 0x61], [0xA8, 2, 5, 0], [0xA8, 3, 1, 0xFF, 0],
        ]
        for input in inputs {
            #expect(Coding.failure { try Coding.decode(Anything.self, input) }?.kind == .malformed, "\(input)")
        }
        #expect(Coding.failure { try Coding.decode(String.self, [0xA5, 1, 0xFF]) }?.kind == .mismatch)
    }

    @Test("a reason is short and escaped, whatever the input names")
    func reasons() {
        let name = String(repeating: "\u{1B}[2J\n\u{202E}", count: 500)
        expectPrintable(Coding.failure { try Coding.convert([name: 1], to: Coding.Tree.self) })
        expectPrintable(Coding.failure { try Coding.convert([name: name], to: [String: Coding.Colour].self) })
    }

    @Test("the work for coding paths is in proportion to the input")
    func pathWork() throws {
        var found = 0
        try Coding.read(Coding.wrap(0xA7, Array(repeating: 1, count: 5000))) { decoder in
            var list = try decoder.unkeyedContainer()
            while !list.isAtEnd { found += try list.superDecoder().codingPath.count }
        }
        #expect(found > 0 && found < 500)
    }

    @Test("garbage and changed encodings give a value or a short reason")
    func fuzz() throws {
        var random = TestRandom.seeded()
        for _ in 0..<testSize(quick: 20, full: 60) {
            let valid = try Coding.encode(Coding.Tree.random(&random, depth: 2))
            for _ in 0..<10 {
                check(mutate(valid, &random))
                check(random.bytes(random.below(12)))
                check(wellFormed(&random, depth: 3))
            }
        }
    }

    private func check(_ bytes: [UInt8]) {
        let types: [any Decodable.Type] = [Coding.Tree.self, Anything.self, [Data?].self]
        for type in types {
            do { _ = try Coding.unread(type, bytes) } catch { expectPrintable(error as? CodingFailure) }
        }
    }

    private func expectPrintable(_ failure: CodingFailure?) {
        let text = failure?.description ?? ""
        let refused: [Unicode.GeneralCategory] = [.control, .lineSeparator, .paragraphSeparator]
        let isPrintable = !text.unicodeScalars.contains {
            refused.contains($0.properties.generalCategory) || $0 == "\u{202E}"
        }
        #expect(isPrintable && !text.isEmpty && text.utf8.count <= 300)
    }

    private func mutate(_ valid: [UInt8], _ random: inout TestRandom) -> [UInt8] {
        var bytes = valid
        let index = random.below(bytes.count)
        switch random.below(6) {
        case 0: bytes.removeSubrange(index...)
        case 1: bytes.insert(contentsOf: valid.suffix(random.below(9)), at: index)
        case 2: bytes[index] = UInt8(0xA0 + random.below(9))
        case 3: bytes.swapAt(index, random.below(bytes.count))
        default: bytes[index] ^= 1 << random.below(8)
        }
        return bytes
    }

    /// A value of random types with the names of `Tree`. It passes the check of the structure.
    private func wellFormed(_ random: inout TestRandom, depth: Int) -> [UInt8] {
        switch random.below(depth == 0 ? 4 : 9) {
        case 0: return [UInt8(0xA0 + random.below(3))]
        case 1:
            let tag = 0x80 + random.below(32)
            return [UInt8(tag)] + random.bytes(tag % 16 + 1)
        case 2: return [0xA4] + random.bytes(8)
        case 3: return Coding.wrap(UInt8(0xA5 + random.below(2)), random.bytes(random.below(4)))
        case 4: return Coding.wrap(0xA7, (0..<random.below(4)).flatMap { _ in wellFormed(&random, depth: depth - 1) })
        default:
            let names =
                depth == 3 ? ["numbers", "real", "text", "bytes", "list", "table", "move"] : ["_0", "_1", "_2"]
            var content: [UInt8] = []
            for _ in 0..<(depth == 3 ? 1 : random.below(depth == 1 ? 24 : 6)) {
                let name = names[random.below(names.count)]
                content += [UInt8(name.utf8.count)] + Array(name.utf8)
                content += wellFormed(&random, depth: depth - 1)
            }
            return Coding.wrap(0xA8, content)
        }
    }
}
