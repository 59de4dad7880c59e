extension Draft {
    /// Appends the complete value to `output`. It changes `output` only if it does not throw.
    func finish(into output: inout [UInt8]) throws {
        guard halt == nil else { throw haltError }
        let size = try measure()
        guard size <= limit else { throw CodingFailure.tooLarge(limit: limit) }
        // SAFETY: `place` writes the `size` bytes that `measure` counted.
        guard size >= [UInt8].largeCount else {
            return withUnsafeTemporaryAllocation(of: UInt8.self, capacity: [UInt8].largeCount) { space in
                parts[Self.root].cursor = 0
                place(UnsafeRawBufferPointer(bytes.elements), in: UnsafeMutableRawBufferPointer(space))
                output.append(contentsOf: UnsafeBufferPointer(rebasing: space[..<size]))
            }
        }
        let start = output.count
        let space = [UInt8](unfilled: size)
        if output.capacity == 0 { output = consume space } else { output.append(contentsOf: space) }
        parts[Self.root].cursor = start
        output.withUnsafeMutableBytes { place(UnsafeRawBufferPointer(bytes.elements), in: $0) }
    }

    /// Sets each part's `cursor` to the size of its content, children first. Returns the size of the whole.
    private func measure() throws -> Int {
        var end = bytes.count
        for index in (1..<parts.count).reversed() {
            let part = parts[index]
            let parent = Int(part.parent)
            let own = Int(part.start)..<end
            end = own.lowerBound
            var size = own.count + part.cursor
            switch part.kind {
            case .dropped: continue
            case .run, .single: break
            case .kept: size += kept[Int(part.count)].count
            case .rawBytes:
                if parts[parent].kind == .list { size += bytes.elements[own].count { $0 >= Tag.positive } }
            case .empty, .bytes, .list, .record:
                guard part.kind == .bytes || part.depth < WireFormat.maximumDepth else { throw CodingFailure.tooDeep }
                size += 1
                Self.writeLength(part.cursor) { _ in size += 1 }
            }
            parts[parent].cursor += size
        }
        return parts[Self.root].cursor
    }

    /// Writes each part at its parent's cursor, parents first.
    private func place(_ source: UnsafeRawBufferPointer, in output: UnsafeMutableRawBufferPointer) {
        for index in 1..<parts.count {
            let part = parts[index]
            let parent = Int(part.parent)
            if part.kind == .dropped || parts[parent].kind == .dropped {
                parts[index].kind = .dropped
                continue
            }
            let end = index + 1 < parts.count ? Int(parts[index + 1].start) : source.count
            let own = UnsafeRawBufferPointer(rebasing: source[Int(part.start)..<end])
            var cursor = parts[parent].cursor
            func write(_ byte: UInt8) {
                output[cursor] = byte
                cursor += 1
            }
            if part.kind == .rawBytes && parts[parent].kind == .list {
                for byte in own {
                    if byte >= Tag.positive { write(Tag.positive) }
                    write(byte)
                }
            } else {
                UnsafeMutableRawBufferPointer(rebasing: output[cursor...]).copyMemory(from: own)
                cursor += own.count
            }
            switch part.kind {
            case .run, .rawBytes, .single, .dropped: break
            case .kept:
                let array = kept[Int(part.count)]
                array.withUnsafeBytes {
                    UnsafeMutableRawBufferPointer(rebasing: output[cursor...]).copyMemory(from: $0)
                }
                cursor += array.count
            case .empty, .bytes, .list, .record:
                write(part.kind == .bytes ? Tag.bytes : part.kind == .list ? Tag.list : Tag.record)
                Self.writeLength(part.cursor, to: write)
            }
            parts[index].cursor = cursor
            parts[parent].cursor = cursor + part.cursor
        }
    }
}
