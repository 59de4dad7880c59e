/// A state machine that knows what its commands cost while a copy of it exists. See `StateCopies`.
///
/// The figures differ between servers, so no command's result may depend on them.
package protocol CopyCounting {
    /// Whether queries renew leases that last for `requestTimeout`. Commands must then not wait long.
    var hasLeases: Bool { get }

    /// A copy now shares all memory of this machine.
    mutating func copyTaken()

    /// The total size of the shared values that commands have replaced or removed. Nil if the machine cannot tell.
    var replacedBytes: Int? { get }

    /// An estimate of the memory that a command would allocate, including the shared values that it would copy.
    func allocatedBytes(by command: ArraySlice<UInt8>) -> Int
}
