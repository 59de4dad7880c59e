/// A time to live or a deadline, as a client wrote it. Redis checks the number only after all options.
struct TimeArgument {
    var word: Bytes
    var isRelative: Bool
    var inSeconds: Bool

    func expiry(in command: CommandName) throws(ReplyError) -> Expiry {
        let (time, overflow) = try Command.integer(word).multipliedReportingOverflow(by: inSeconds ? 1000 : 1)
        guard !overflow, !isRelative || time <= .max - BatchStamp.latestTime else { throw .invalidTime(command) }
        return isRelative ? .after(milliseconds: time) : .at(time)
    }

    func positiveExpiry(in command: CommandName) throws(ReplyError) -> Expiry {
        guard try Command.integer(word) > 0 else { throw .invalidTime(command) }
        return try expiry(in: command)
    }
}

extension TimeArgument {
    /// EX, PX, EXAT or PXAT with its number. It may follow an earlier one only if that is the same option.
    init(option: Bytes, _ word: Bytes?, after earlier: TimeArgument?) throws(ReplyError) {
        isRelative = option.isWord("ex") || option.isWord("px")
        inSeconds = option.isWord("ex") || option.isWord("exat")
        guard let word else { throw .syntax }
        self.word = word
        guard isRelative || inSeconds || option.isWord("pxat") else { throw .syntax }
        if let earlier, (earlier.isRelative, earlier.inSeconds) != (isRelative, inSeconds) { throw .syntax }
    }
}
