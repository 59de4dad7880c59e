extension Disk {
    func text(of name: String, maximumSizeBytes: Int) throws(DiskError) -> String {
        let file = try open(name)
        defer { close(file) }
        let storage = RawStorage(capacity: maximumSizeBytes)
        let count = try read(file, at: 0, into: storage.bytes)
        return String(decoding: UnsafeRawBufferPointer(storage.bytes).part(0, count), as: UTF8.self)
    }

    /// Replaces a file durably. After a crash, either the old or the new one exists, complete.
    func replaceText(of name: String, with text: String, by temporaryName: String) throws(DiskError) {
        let file = try create(temporaryName)
        do throws(DiskError) {
            let bytes = Array(text.utf8)
            let storage = RawStorage(zeros: bytes.count)
            storage.bytes.copyBytes(from: bytes)
            try write(file, at: 0, UnsafeRawBufferPointer(storage.bytes))
            try sync(file)
        } catch {
            close(file)
            throw error
        }
        close(file)
        try rename(temporaryName, to: name)
        try syncDirectory()
    }
}

extension String {
    func withChecksumLine() -> String {
        self + "checksum \(hexadecimal(UInt64(Array(utf8).withUnsafeBytes { CRC32C.checksum($0) })))\n"
    }
}
