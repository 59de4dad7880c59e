import ConclaveRaft

/// A step of `conclave snapshot save`.
package enum BackupRequest: Hashable, Sendable {
    /// `RAFT.SNAPSHOT OPEN` opens a snapshot with all acknowledged writes, and replies with its `id` and `size`.
    case open
    /// `RAFT.SNAPSHOT READ id offset` replies with at most 1 MiB of its file.
    case read(id: Int, offset: Int)

    init(_ request: RESPRequest) throws(ReplyError) {
        if request.count == 2, request[1].isWord("open") {
            self = .open
        } else if request.count == 4, request[1].isWord("read") {
            self = .read(id: Int(try Command.integer(request[2])), offset: Int(try Command.integer(request[3])))
        } else {
            throw .wrongCount("raft.snapshot")
        }
    }

    /// Calls `reply` once, on any thread.
    func execute(
        on server: RaftServer<KeyValueMachine>,
        _ downloads: ClientDownloads,
        reply: @escaping @Sendable (RESPReply) -> Void
    ) {
        switch self {
        case .open:
            server.exportSnapshot { result in
                switch result {
                case .success(let export):
                    downloads.add(export.id)
                    reply(.array([export.id, export.sizeBytes].map { .integer(Int64($0)) }))
                case .failure(let error): reply(error.reply)
                }
            }
        case .read(let id, let offset):
            let completion = EntryCompletion<[UInt8]?> { result in
                switch result {
                case .success(let chunk?): reply(.bulk(chunk[...]))
                case .success(nil):
                    reply(.error("ERR", "the snapshot is closed or cannot be read here: open a new one"))
                case .failure(let error): reply(error.reply)
                }
            }
            server.readExport(id, at: offset, completion)
        }
    }
}
