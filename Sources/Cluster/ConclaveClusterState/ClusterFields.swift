public import ConclaveBytes
package import RaftCore

/// An encoded `RemoteAddress`. The state machine only stores and compares it.
@usableFromInline package typealias StoredAddress = [UInt8]

/// Bytes that this build cannot read as a command, an answer or a snapshot of the cluster.
@usableFromInline
package struct UnreadableClusterData: Error, Hashable, CustomStringConvertible {
    @usableFromInline package init() {}

    @usableFromInline package var description: String {
        "the data is not an actor cluster's, or a newer build wrote it. Upgrade this server"
    }
}

/// Writes the fields of the cluster's stored formats. Integers are little-endian.
@frozen
@usableFromInline
package struct FieldWriter: Sendable {
    package static let addressLimitBytes = 4096
    /// Set in a membership's phase if its server never votes. Only a command of version 1 makes such a membership.
    static let noVoteBit: UInt8 = 0x80

    @usableFromInline package internal(set) var bytes: [UInt8] = []

    @inlinable package init() {}

    @inlinable package mutating func reserve(bytes count: Int) { bytes.reserveCapacity(bytes.count + count) }

    @inlinable package mutating func put(byte: UInt8) { bytes.append(byte) }

    @inlinable package mutating func put(raw: some Collection<UInt8>) { bytes.append(contentsOf: raw) }

    @inlinable
    package mutating func put(_ numbers: UInt64...) {
        for number in numbers { withUnsafeBytes(of: number.littleEndian) { bytes.append(contentsOf: $0) } }
    }

    @inlinable package mutating func put(short number: UInt64) { Varint.write(number) { bytes.append($0) } }

    @inlinable package mutating func put<Unit>(short time: Time<Unit>) { put(short: time.count) }

    package mutating func put(_ name: ClusterName) {
        bytes.append(UInt8(name.count))
        name.forEachPiece { bytes.append(contentsOf: $0) }
    }

    mutating func put(_ address: StoredAddress) {
        withUnsafeBytes(of: UInt16(address.count).littleEndian) { bytes.append(contentsOf: $0) }
        bytes += address
    }

    mutating func put(_ membership: MembershipEntry) {
        put(
            membership.server.rawValue,
            membership.process,
            membership.epoch,
            membership.leaseNanoseconds.count,
            membership.lastTicket
        )
        put(byte: membership.phase.rawValue | (membership.mayVote ? 0 : Self.noVoteBit))
    }

    mutating func put(_ binding: NameBinding) {
        put(binding.epoch, binding.token)
        put(binding.address)
    }
}

/// Reads what `FieldWriter` wrote. Each length is checked before it is used.
@usableFromInline
package struct FieldReader {
    @usableFromInline var reader: ByteReader<ArraySlice<UInt8>>
    /// If set, `blob` only checks the data, and returns no bytes.
    var skipsBlobs = false

    package init(_ bytes: ArraySlice<UInt8>) { reader = ByteReader(bytes) }

    /// The index of the next byte.
    var position: Int { reader.position }

    @inlinable package var isAtEnd: Bool { reader.remaining == 0 }

    @inlinable
    package func require(_ condition: Bool) throws(UnreadableClusterData) {
        if !condition { throw UnreadableClusterData() }
    }

    @inlinable
    package mutating func byte() throws(UnreadableClusterData) -> UInt8 {
        guard let byte = reader.byte() else { throw UnreadableClusterData() }
        return byte
    }

    /// A `Varint` of at most nine bytes.
    @usableFromInline
    package mutating func short(atMost limit: UInt64 = DurableLimit.number) throws(UnreadableClusterData) -> UInt64 {
        let start = position
        guard let number = try? reader.varint(allowsPadding: true), position - start <= 9, number <= limit else {
            throw UnreadableClusterData()
        }
        return number
    }

    @inlinable
    package mutating func short<Unit>() throws(UnreadableClusterData) -> Time<Unit> { Time(count: try short()) }

    package mutating func number() throws(UnreadableClusterData) -> UInt64 { try integer(UInt64.self) }

    package mutating func server() throws(UnreadableClusterData) -> NodeID { NodeID(try number()) }

    mutating func lease() throws(UnreadableClusterData) -> Nanoseconds {
        let nanoseconds = Nanoseconds(count: try number())
        try require(LeaseTimes.allowedNanoseconds.contains(nanoseconds))
        return nanoseconds
    }

    mutating func restoreTime() throws(UnreadableClusterData) -> Microseconds {
        let time = Microseconds(count: try number())
        try require(time <= ClusterState.latestRestoreTime)
        return time
    }

    package mutating func name() throws(UnreadableClusterData) -> ClusterName {
        guard let name = try optionalName() else { throw UnreadableClusterData() }
        return name
    }

    package mutating func optionalName() throws(UnreadableClusterData) -> ClusterName? {
        try take(Int(byte())) { ClusterName(bytes: $0) }
    }

    mutating func address() throws(UnreadableClusterData) -> StoredAddress {
        let count = Int(try integer(UInt16.self))
        try require(count <= FieldWriter.addressLimitBytes)
        return try take(count) { Array($0) }
    }

    mutating func membership() throws(UnreadableClusterData) -> MembershipEntry {
        var membership = try MembershipEntry(
            server: server(),
            process: number(),
            epoch: number(),
            leaseNanoseconds: lease()
        )
        membership.lastTicket = try number()
        let bits = try byte()
        guard let phase = MembershipEntry.Phase(rawValue: bits & ~FieldWriter.noVoteBit) else {
            throw UnreadableClusterData()
        }
        membership.phase = phase
        membership.mayVote = bits & FieldWriter.noVoteBit == 0
        return membership
    }

    mutating func binding() throws(UnreadableClusterData) -> NameBinding {
        try NameBinding(epoch: number(), token: number(), address: address())
    }

    private mutating func integer<Number: FixedWidthInteger>(_: Number.Type) throws(UnreadableClusterData) -> Number {
        guard let number = reader.integer(Number.self) else { throw UnreadableClusterData() }
        return number
    }

    mutating func rest() -> ArraySlice<UInt8> {
        defer { _ = reader.range(reader.remaining) }
        return reader.bytes[position...]
    }

    /// Passes the next bytes to `read`. They are valid only during the call.
    mutating func take<Value>(_ count: Int, _ read: (UnsafeRawBufferPointer) -> Value)
        throws(UnreadableClusterData)
        -> Value
    {
        guard let value = reader.take(count, read) else { throw UnreadableClusterData() }
        return value
    }
}
