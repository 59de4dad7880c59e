/// The parts of one stored value that a type has not read, and what a ``FieldRule`` makes of each.
struct UnreadFields {
    typealias Entry = (value: ValueScan.Unread, field: FieldRule.Field)

    /// In the order of the bytes, without placeholders and without what the writer has derived from other fields.
    private(set) var entries: [Entry] = []
    /// Whether the type has a field that the writer did not know.
    let lacksFields: Bool
    let rule: FieldRule

    init(_ scan: ValueScan, _ note: WriterNote, rule: FieldRule, mayDrop: (FieldPath?) -> Bool) {
        self.rule = rule
        lacksFields = !scan.absent.allSatisfy(note.isNil)
        let values = scan.unread.filter { value in
            let isPlaceholder = value.kind == .positional && scan.bytes[value.offset] == Tag.null
            return !isPlaceholder && (!note.isDerived(value.path) || note.isRetained(value.path))
        }
        for (value, place) in zip(values, scan.fields(of: values)) {
            let field = FieldRule.Field(
                name: place.name,
                isRemovable: mayDrop(value.kind == .field ? FieldPath(path: value.path, parent: value.parent) : nil),
                wasRetained: note.isRetained(value.path),
                isNil: scan.bytes[value.offset] == Tag.null
            )
            entries.append((value, field))
        }
    }

    /// The values that the type is the first to remove.
    var removed: [Entry] {
        entries.filter { _, field in field.isRemovable && !field.isOverwritten && !field.wasRetained && !field.isNil }
    }

    var seemsReplaced: Bool { removed.contains { lacksFields || $0.value.kind == .failed } }

    /// Takes the paths that the type writes.
    mutating func markOverwritten(_ paths: Set<UInt64>) {
        entries.removeAll { $0.value.kind == .positional && paths.contains($0.value.path) }
        for index in entries.indices where entries[index].value.kind == .field {
            entries[index].field.isOverwritten = paths.contains(entries[index].value.path)
        }
    }

    func all(to action: FieldRule.Action) -> [Entry] {
        let seemsReplaced = seemsReplaced
        return entries.filter { rule.action(for: $0.field, seemsReplaced: seemsReplaced) == action }
    }
}

extension [UnreadFields.Entry] {
    /// Sorted and distinct.
    var names: [String] { Set(map(\.field.name)).sorted() }
}
