import ConclaveClusterState
import ConclaveCoding

/// Turns the jobs of one kind into JSON and back, for operators.
struct JobJSON: Sendable {
    typealias Stored = (bytes: [UInt8], cancellation: [UInt8], hints: TypeHints)

    /// Nil if the type cannot read the job.
    let text: @Sendable ([UInt8]) -> String?
    /// `mayOpen` says whether the type reads `old`.
    let stored: @Sendable (JSONTree, _ old: [UInt8], _ mayOpen: Bool) throws -> Stored

    init<Input, Value, Message>(_ kind: JobKind<Input, Value, Message>, limitBytes: Int) {
        @Sendable func open(_ bytes: [UInt8], _ audit: FieldAudit) throws -> Input {
            try WireFormat.decodeWhole(Input.self, from: bytes, context: nil, encodingContext: nil, audit: audit)
        }
        text = { bytes in
            let audit = FieldAudit()
            guard let input = try? open(bytes, audit) else { return nil }
            return audit.hasCaughtErrors ? TypeHints(of: input).json(bytes) : try? TypedJSON.text(of: input)
        }
        stored = { tree, old, mayOpen in
            let input: Input
            if mayOpen {
                let audit = FieldAudit()
                let original = try open(old, audit)
                let edited = try TypedJSON.decode(Input.self, from: tree, dates: NumericDates(of: original))
                if audit.hasCaughtErrors { try TypedJSON.requireValues(of: tree, in: edited) }
                input = try TypedJSON.keepingUnedited(of: original, in: edited)
            } else {
                input = try TypedJSON.decode(Input.self, from: tree, dates: NumericDates(inUnreadable: old))
            }
            let bytes = try encodeStored(input, as: "a job", limit: limitBytes)
            let cancellation = kind.preparesCancellation ? try? encodeStored(kind.message(input, .cancelled)) : nil
            return (bytes, cancellation ?? [], TypeHints(of: input))
        }
    }
}
