import ConclaveBytes

/// What a type did while it decoded a value. All numbers are offsets in the input.
final class ReadLog {
    /// A field that the type asked for, and that the record does not have.
    struct Absence {
        let record: Int
        let name: UInt64
    }

    /// Whether `pairLists` and `hasSets` are filled. That takes a search at run time for each list.
    let findsPairs: Bool
    let readScalar: ScalarReader?
    let asked: AskedKeys?
    // SAFETY: no access to these properties spans a call of a user's code, so accesses cannot overlap.
    /// The values that were read, and the containers that were opened. If all the content of a container was read at
    /// once, the complement of its offset follows.
    @exclusivity(unchecked) private(set) var reads: [Int32] = []
    /// The values that the type failed to read at least once.
    @exclusivity(unchecked) var failures: [Int32] = []
    @exclusivity(unchecked) private(set) var absences: [Absence] = []
    /// The records whose names are data.
    @exclusivity(unchecked) var dictionaries: [Int32] = []
    /// The lists in which the keys and values of a dictionary alternate.
    @exclusivity(unchecked) var pairLists: [Int32] = []
    /// The integers and `Float`s that the type has read as a `Date`. No `Date` has written those.
    @exclusivity(unchecked) var numbersAsDates: [Int32] = []
    /// Whether the type has read a list as a `Set`.
    @exclusivity(unchecked) var hasSets = false
    /// Whether an instance of a class was decoded.
    @exclusivity(unchecked) var hasObjects = false
    @exclusivity(unchecked) private var lastRead = -1

    init(findsPairs: Bool, readScalar: ScalarReader? = nil, asked: AskedKeys? = nil) {
        self.asked = asked
        self.findsPairs = findsPairs
        self.readScalar = readScalar
    }

    /// Makes space for the reads of a usual value of this size.
    func expect(bytes: Int) { reads.reserveCapacity(32 + bytes / 16) }

    func recordRead(at offset: Int) {
        guard offset != lastRead else { return }
        lastRead = offset
        reads.append(Int32(offset))
    }

    func recordWholeRead(at offset: Int) {
        recordRead(at: offset)
        lastRead = -1
        reads.append(~Int32(offset))
    }

    func forgetReads(from count: Int) {
        reads.removeLast(reads.count - count)
        lastRead = -1
    }

    func recordAbsent(_ name: UnsafeRawBufferPointer, in record: Int) {
        absences.append(Absence(record: record, name: Digest.of(name)))
    }

    /// Whether the type has read each value in order, as most do. This check takes no memory.
    ///
    /// - Parameter bytes: what was decoded without an error.
    func isPlainlyComplete(for bytes: [UInt8]) -> Bool {
        var cursor = 0
        var index = 0
        return bytes.withUnsafeBytes { Self.follow(reads, &index, WireBytes(checked: $0), &cursor) }
    }

    /// Moves `cursor` past a value and `index` past its reads. Returns false if a read is missing.
    private static func follow(_ reads: [Int32], _ index: inout Int, _ input: WireBytes, _ cursor: inout Int) -> Bool {
        guard index < reads.count && reads[index] == cursor else { return false }
        index += 1
        let tag = input[cursor]
        let isWhole = index < reads.count && reads[index] == ~cursor
        if isWhole { index += 1 }
        guard tag >= Tag.list && !isWhole else {
            cursor = input.end(at: cursor)
            return true
        }
        let content = input.content(at: cursor)
        cursor = content.lowerBound
        while cursor < content.upperBound {
            if tag == Tag.record { cursor = Int(input.field(at: cursor).value) }
            guard follow(reads, &index, input, &cursor) else { return false }
        }
        return true
    }
}

/// Reads an encoded number or string that a type has refused. Returns nil if it cannot.
package typealias ScalarReader = (any Decodable.Type, [UInt8]) -> (any Decodable)?
