// Shortcuts for Foundation's common types. Each gives the same bytes and values as the type's own coding, which still
// reads all unusual forms and reports all errors.

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

extension Draft {
    /// Returns false if the value must encode itself.
    @inline(__always)
    func putFoundationValue<T>(_ value: T, in parent: Int, name: String?) throws -> Bool {
        if let date = exactly(value, Date.self) {
            try put(date.timeIntervalSinceReferenceDate, in: parent, name: name)
        } else if let id = exactly(value, UUID.self) {
            try put(id.wireText, in: parent, name: name)
        } else if let decimal = exactly(value, Decimal.self) {
            return try DecimalWriter.write(decimal, to: parent, name: name, in: self)
        } else {
            return false
        }
        return true
    }
}

extension Reading {
    /// Reads a value of Foundation directly if it has the usual form. Calls `decode` for all other values.
    @inline(__always)
    func foundationValue<T>(at place: Place, else decode: () throws -> T) throws -> T {
        // SAFETY: each cast is from the type that `T` is.
        func cast<U>(_ value: U) -> T {
            recordRead(at: place.offset)
            return unsafeBitCast(value, to: T.self)
        }
        switch tag(at: place) {
        case Tag.double where T.self == Date.self:
            return cast(Date(timeIntervalSinceReferenceDate: try read(Double.self, at: place)))
        case ..<Tag.null where T.self == Date.self, Tag.float where T.self == Date.self:
            log?.numbersAsDates.append(Int32(place.offset))
        case Tag.bytes where T.self == Data.self:
            return cast(Data(input[input.content(at: place.offset)]))
        case Tag.string where T.self == UUID.self:
            if let id = UUID(wireText: input[input.content(at: place.offset)]) { return cast(id) }
        case Tag.record where T.self == Decimal.self:
            if let decimal = DecimalReader.read(at: place.offset, in: input) {
                recordWholeRead(at: place.offset)
                return unsafeBitCast(decimal, to: T.self)
            }
        default: break
        }
        return try decode()
    }
}

extension UUID {
    private static var textBytes: Int { 36 }

    private static func hasHyphen(at index: Int) -> Bool { index == 8 || index == 13 || index == 18 || index == 23 }

    /// The same as `uuidString`.
    fileprivate var wireText: String {
        // SAFETY: `uuid` has 16 bytes, and the loop writes each byte of the text.
        var bits = UInt128(bigEndian: unsafeBitCast(uuid, to: UInt128.self))
        return String(unsafeUninitializedCapacity: Self.textBytes) { text in
            text.initialize(repeating: UInt8(ascii: "-"))
            for index in 0..<Self.textBytes where !Self.hasHyphen(at: index) {
                let digit = UInt8(truncatingIfNeeded: bits >> 124)
                text[index] = digit < 10 ? UInt8(ascii: "0") + digit : UInt8(ascii: "A") + digit - 10
                bits <<= 4
            }
            return Self.textBytes
        }
    }

    fileprivate init?(wireText text: UnsafeRawBufferPointer) {
        guard text.count == Self.textBytes else { return nil }
        var bits: UInt128 = 0
        for (index, byte) in text.enumerated() {
            switch (byte, Self.hasHyphen(at: index)) {
            case (UInt8(ascii: "-"), true): break
            case (UInt8(ascii: "0")...UInt8(ascii: "9"), false): bits = bits << 4 | UInt128(byte & 15)
            case (UInt8(ascii: "A")...UInt8(ascii: "F"), false): bits = bits << 4 | UInt128(byte & 15 + 9)
            default: return nil
            }
        }
        // SAFETY: both types are 16 plain bytes.
        self.init(uuid: unsafeBitCast(bits.bigEndian, to: uuid_t.self))
    }
}
