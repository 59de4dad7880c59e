/// A byte on a server's standard input, by which the launcher asks for a `ServerReport` on standard output.
///
/// The pipes need no port and no password, and work while the server is cut off or has too many clients. The values
/// are control characters, so that typed text is not mistaken for a request.
package enum ReportRequest: UInt8 {
    case plain = 5
    case tracing = 6
}
