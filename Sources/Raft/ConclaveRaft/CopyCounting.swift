/// A state machine that knows what its commands cost while a copy of it exists. See `StateCopies`.
///
/// The figures differ between servers, so no command's result may depend on them.
package protocol CopyCounting: Sendable {
    /// Whether the memory limit is that of the whole process, and not only that of the state and the log.
    var limitIncludesProgram: Bool { get }

    /// A copy now shares all memory of this machine.
    mutating func copyTaken()

    /// No copy is left.
    mutating func copiesFreed()

    /// The total size of the shared values that commands have replaced or removed.
    var replacedBytes: Int { get }

    /// An estimate of the memory that a command would allocate, including the shared values that it would copy.
    func allocatedBytes(by command: ArraySlice<UInt8>) -> Int
}
