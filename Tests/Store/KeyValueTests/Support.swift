import ConclaveKeyValue

extension ArraySlice<UInt8>: @retroactive ExpressibleByUnicodeScalarLiteral {}
extension ArraySlice<UInt8>: @retroactive ExpressibleByExtendedGraphemeClusterLiteral {}
extension ArraySlice<UInt8>: @retroactive ExpressibleByStringLiteral {
    /// The UTF-8 bytes of the text.
    public init(stringLiteral text: String) { self.init(text: text) }
}

/// The request with these words.
func request(_ words: String...) -> RESPRequest { RESPRequest(words.map { Array($0.utf8) }) }

/// The encoding of a command.
func wire(_ words: String...) -> [UInt8] {
    var writer = RESPWriter()
    writer.write(command: words.map { Array($0.utf8) })
    return writer.bytes
}

/// The encoding of a reply.
func encoded(_ reply: RESPReply, _ version: RESPVersion) -> String {
    var writer = RESPWriter(version: version)
    writer.write(reply)
    return String(decoding: writer.bytes, as: UTF8.self)
}

/// The commands that a server parses from a client's bytes, and the error that ended them, if any.
struct Conversation: Equatable {
    var commands: [[String]] = []
    var failure: RESPError?

    init(commands: [[String]] = [], failure: RESPError? = nil) {
        self.commands = commands
        self.failure = failure
    }

    init(_ chunks: [[UInt8]], limits: RESPLimits = RESPLimits()) {
        var parser = RESPParser(limits: limits)
        do throws(RESPError) {
            for chunk in chunks {
                parser.append(chunk)
                while let request = try parser.next() {
                    commands.append(request.arguments.map { String(decoding: $0, as: UTF8.self) })
                }
            }
        } catch {
            failure = error
        }
    }

    init(_ text: String, limits: RESPLimits = RESPLimits()) {
        self.init([Array(text.utf8)], limits: limits)
    }
}
