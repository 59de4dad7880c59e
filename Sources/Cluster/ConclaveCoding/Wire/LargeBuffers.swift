import ConclaveSystem

extension [UInt8] {
    /// From this many bytes on, an array is worth saving a copy.
    static var largeCount: Int { 1024 }

    /// The caller must write all bytes before it reads one.
    init(unfilled count: Int) {
        self.init(unsafeUninitializedCapacity: count) { memory, filled in
            UnsafeRawBufferPointer(memory).prepareForFilling()
            filled = count
        }
    }

    init(copying bytes: UnsafeRawBufferPointer) {
        guard bytes.count >= Self.largeCount else {
            self.init(bytes)
            return
        }
        self.init(unfilled: bytes.count)
        withUnsafeMutableBytes { $0.copyMemory(from: bytes) }
    }
}
