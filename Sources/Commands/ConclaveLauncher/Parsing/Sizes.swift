import ConclaveText

/// Parses `65536`, `64kb`, `64MiB`, `1 GB` or `1.5g`. Every unit is a power of 1024.
func parseSize(_ text: String) -> Int? { Quantity(text)?.bytes }

/// A size in the format of `parseSize`, in the largest unit without a remainder.
func sizeText(_ bytes: Int) -> String {
    for (shift, unit) in [(40, "tb"), (30, "gb"), (20, "mb"), (10, "kb")] where bytes >= 1 << shift {
        if bytes % (1 << shift) == 0 { return "\(bytes >> shift)\(unit)" }
    }
    return "\(bytes)"
}
