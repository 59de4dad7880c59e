import ConclaveCoding
import ConclaveText

/// The stored form of a value as JSON.
func untypedJSON(_ bytes: [UInt8], dates: [WireFormat.DatePlace: String] = [:]) -> String {
    (try? WireFormat.readableJSON(bytes, dates: dates) { $0.jsonQuoted }) ?? "null"
}
