/// Refuses a value that has, at any depth, a stored property without a place in its coding.
///
/// It judges one sample of each ``CodedForm`` by the ``ShapeRule``. A form that passes is not judged again. Only where
/// the shape leaves a doubt does it compare values, with those of a decoded copy.
package enum PropertyCheck {
    /// - Parameters:
    ///   - listed: returns a type's `unstoredProperties`.
    ///   - decodeCopy: decodes the value's encoding, and fills in the keys. Nil leaves the value unchecked. It is
    ///     called only for a value with a form that has not passed yet.
    package static func run<Value: Encodable>(
        on value: Value,
        listed: @escaping (Any.Type) -> Set<String>,
        decodeCopy: (AskedKeys) -> Value?
    ) throws(LostProperties) {
        guard !isPlain(Value.self) else { return }
        let reflection = Reflection(outermost: Value.self, listed: listed)
        var samples: [CodedForm: (part: Any, written: Written)] = [:]
        Written.list(value) { form, written, part in
            guard !form.isComplete, samples[form] == nil, case let part = part() else { return }
            let isShown = reflection.showsProperties(of: part) && (written.isKeyed || !Reflection.mayBeReference(part))
            if isShown { samples[form] = (part, written) } else { form.markComplete() }
        }
        guard !samples.isEmpty, case let asked = AskedKeys(), let copy = decodeCopy(asked) else { return }

        let rule = ShapeRule(reflection: reflection, asked: asked)
        var lost: Set<LostProperties.Property> = []
        var doubtful: Set<CodedForm> = []
        for (form, sample) in samples {
            let verdict = rule.judge(sample.part, sample.written)
            lost.formUnion(verdict.lost)
            if !verdict.doubts.isEmpty { doubtful.insert(form) } else if verdict.lost.isEmpty { form.markComplete() }
        }
        if lost.isEmpty, !doubtful.isEmpty {
            let copied = judgeAll(of: doubtful, in: copy, rule).digests
            let own = judgeAll(of: doubtful, in: value, rule)
            lost = own.lost.union(own.digests.filter { !$0.value.isSubset(of: copied[$0.key] ?? []) }.keys)
            if lost.isEmpty { for form in own.passed { form.markComplete() } }
        }
        if !lost.isEmpty { throw LostProperties(properties: lost.sorted { $0.description < $1.description }) }
    }

    /// Judges each part with one of these forms. The digests of the doubtful properties are sets, because a decoded
    /// copy has its sets in another order.
    private static func judgeAll(of forms: Set<CodedForm>, in value: some Encodable, _ rule: ShapeRule)
        -> (lost: Set<LostProperties.Property>, digests: [LostProperties.Property: Set<Int>], passed: Set<CodedForm>)
    {
        var passed: Set<CodedForm> = []
        var lost: Set<LostProperties.Property> = []
        var digests: [LostProperties.Property: Set<Int>] = [:]
        Written.list(value) { form, written, part in
            guard forms.contains(form), case let verdict = rule.judge(part(), written) else { return }
            lost.formUnion(verdict.lost)
            if verdict.lost.isEmpty, verdict.doubts.isEmpty { passed.insert(form) }
            for doubt in verdict.doubts {
                let digest = ReflectedDigest.of(doubt.value, mayBeRounded: doubt.mayBeRounded, rule.reflection)
                digests[doubt.property, default: []].insert(digest)
            }
        }
        return (lost, digests, passed)
    }
}

/// A value has stored properties that its coding loses.
package struct LostProperties: Error, CustomStringConvertible {
    struct Property: Hashable, CustomStringConvertible {
        let type: String
        let name: String

        var description: String { "\(type).\(name)" }
    }

    /// Never empty.
    let properties: [Property]

    package var description: String {
        let type = properties[0].type
        let names = properties.filter { $0.type == type }.map(\.name.debugDescription).joined(separator: ", ")
        return """
            encoding and decoding would lose the value of \(properties.map(\.description).joined(separator: ", ")). \
            Add each property to CodingKeys, and to your own encode(to:) and init(from:). Swift decodes no `let` that \
            has an initial value, so declare that with `var`. For a cache or a constant, let \(type) adopt \
            HasUnstoredProperties, with `static let unstoredProperties: Set<String> = [\(names)]`
            """
    }
}
