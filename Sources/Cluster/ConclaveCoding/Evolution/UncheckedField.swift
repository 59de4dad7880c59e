/// A record with only this field of the record at which `decoder` stands, to pass to `WireFormat.decodeWhole`.
///
/// Nil if the field is missing, or if `decoder` belongs to another format. Also nil if the caller of `decoder` already
/// looks for unread fields in the whole value.
package func uncheckedField(_ name: String, of decoder: some Decoder) throws -> [UInt8]? {
    guard let decoder = exactly(decoder, WireDecoder.self), decoder.reading.log == nil else { return nil }
    let record = try decoder.reading.openRecord(at: decoder.place)
    let input = decoder.reading.input
    guard let offset = input.value(named: Array(name.utf8), at: record.offset) else { return nil }
    let value = input[offset..<input.end(at: offset)]
    let label = WireBytes.length(name.utf8.count) + Array(name.utf8)
    var bytes = [Tag.record] + WireBytes.length(label.count + value.count) + label
    bytes.append(contentsOf: value)
    return bytes
}
