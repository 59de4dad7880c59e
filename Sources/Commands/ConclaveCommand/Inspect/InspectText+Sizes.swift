import ConclaveAdmin
import ConclaveInspector
import ConclaveRaft
import ConclaveText

extension InspectText {
    static func sizes(_ sizes: SizesReport) -> String {
        func row(_ name: String, _ bytes: Int, _ limit: Int?) -> [String] {
            [name, bytes.roundedSize, limit?.roundedSize ?? "none"]
        }
        var rows = [row("all state", sizes.stateBytes, sizes.stateLimitBytes)]
        if sizes.indexBytes > 0 { rows.append(row("indexes", sizes.indexBytes, sizes.indexLimitBytes)) }
        if let bytes = sizes.processBytes { rows.append(row("this process", bytes, sizes.processLimitBytes)) }
        rows += sizes.largestKeys.map {
            row(
                "largest key of \($0.kind)" + ($0.key.map { ": \($0.visibleKey)" } ?? ""),
                $0.bytes,
                sizes.keyLimitBytes
            )
        }
        let warnings = sizes.warnings.map { "warning: \($0.printable)\n" }
        return "\n" + AdminTable(["data", "size", "limit"], rows).text + warnings.joined()
    }
}
