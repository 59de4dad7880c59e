import ConclaveHTTP
import ConclaveProgram

/// The failures of an `InspectorClient` that a command treats in a way of their own.
enum InspectorFault: Error, Equatable {
    /// The answer is incomplete, or not an inspector's.
    case stranger
    case refused(HTTPRefusal.Code)

    /// - Parameter head: the lines before the body, in lower case.
    init?(status: Int, head: [Substring], text: String) {
        let sent = HTTPRefusal.Code.allCases.first { head.contains($0.header.lowercased()[...]) }
        guard let code = sent ?? Self.codeOfOldRelease(status: status, text: text) else { return nil }
        // The store's page has the same default port.
        self = code == .unknownPath ? .stranger : .refused(code)
    }

    /// Releases up to 0.5.0 send only the text.
    private static func codeOfOldRelease(status: Int, text: String) -> HTTPRefusal.Code? {
        switch status {
        case 400 where text.hasPrefix("This path takes"): .unknownParameter
        case 404 where text.hasPrefix("This path"): .unknownPath
        default: nil
        }
    }
}

extension CommandFailure {
    var inspectorFault: InspectorFault? { cause as? InspectorFault }
}
