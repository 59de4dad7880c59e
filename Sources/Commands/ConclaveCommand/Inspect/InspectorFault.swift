import ConclaveHTTP
import ConclaveProgram

/// The failures of an `InspectorClient` that a command treats in a way of their own.
enum InspectorFault: Error, Equatable {
    /// The answer is incomplete, or not an inspector's.
    case stranger
    case refused(HTTPRefusal.Code)

    /// - Parameter head: the lines before the body, in lower case.
    init?(head: [Substring]) {
        let code = HTTPRefusal.Code.allCases.first { head.contains($0.header.lowercased()[...]) }
        guard let code else { return nil }
        // The store's page has the same default port.
        self = code == .unknownPath ? .stranger : .refused(code)
    }
}

extension CommandFailure {
    var inspectorFault: InspectorFault? { cause as? InspectorFault }
}
