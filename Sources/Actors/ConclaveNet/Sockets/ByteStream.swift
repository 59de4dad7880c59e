/// One end of a connection: a `Socket`, or its replacement in a simulation. No method blocks.
package protocol ByteStream: AnyObject, Sendable {
    /// Reads what has arrived, at most the buffer's size. The buffer must not be empty.
    func receive(into buffer: UnsafeMutableRawBufferPointer) -> Transfer

    /// Sends as many bytes as there is space for. The buffer must not be empty.
    func send(_ bytes: UnsafeRawBufferPointer) -> Transfer

    /// Ends the connection in both directions.
    func shutdown()
}

extension Socket: ByteStream {}
