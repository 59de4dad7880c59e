import Conclave

/// What follows the address of a mapped reference in a value.
struct AddressSuffix {
    /// See `Weight`.
    var weight: UInt64 = 0
    var mapping: RemoteMapping?

    /// The address as it travels with this suffix.
    func bytes(after address: RemoteAddress) -> [UInt8] {
        var bytes = address.bytes
        if weight > 0 || mapping != nil { bytes.append(varint: weight) }
        guard let mapping else { return bytes }
        bytes.append(varint: mapping.origin.actor)
        bytes.append(varint: mapping.origin.maker)
        bytes.append(varint: UInt64(mapping.incarnation))
        return bytes
    }
}

extension AddressSuffix {
    /// Skips the address without allocating its path. Ignores what follows an address that is not mapped.
    init(after address: UnsafeRawBufferPointer) throws(AssociationEnd) {
        self.init()
        var reader = RecordReader(address)
        let server = try reader.varint()
        let process = try reader.varint()
        guard try reader.varint() & RemoteAddress.mappedBit != 0 else { return }
        _ = try reader.take(reader.size(atMost: WireLimit.textBytes))
        for _ in 0..<2 { _ = try reader.varint() }
        guard reader.remaining > 0 else { return }
        weight = try reader.varint()
        guard reader.remaining > 0 else { return }
        let actor = try reader.varint()
        let maker = try reader.varint()
        let origin = RemoteMapping.Origin(server: server, process: process, actor: actor, maker: maker)
        mapping = RemoteMapping(origin, incarnation: UInt32(truncatingIfNeeded: try reader.varint()))
    }
}
