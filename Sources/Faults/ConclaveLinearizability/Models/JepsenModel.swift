/// The register of Jepsen's histories, with the string operations of Porcupine's key-value logs.
struct JepsenModel: SequentialModel {
    enum Call: Hashable, CustomStringConvertible {
        case register(RegisterModel.Call)
        /// Reads a missing value as an empty string.
        case get
        case append(String)

        var description: String {
            switch self {
            case .register(let call): abridged(call)
            case .get: "get"
            case .append(let text): "append(\(text.debugDescription))"
            }
        }
    }

    var initialState: String? { nil }

    func apply(_ call: Call, to state: inout String?) -> RegisterModel.Answer {
        switch call {
        case .register(let call): return RegisterModel().apply(call, to: &state)
        case .get: return .value(state ?? "")
        case .append(let text):
            if state == nil { state = text } else { state?.append(text) }
            return .done
        }
    }

    func isReadOnly(_ call: Call) -> Bool { call == .get || call == .register(.read) }
}
