import ConclaveCluster

/// See `ClusterStatus.Sizes`. The names of the properties are those of its JSON, and must stay.
package struct SizesReport: Codable, Equatable, Sendable {
    package struct LargestKey: Codable, Equatable, Sendable {
        package let kind: String
        /// Nil if the inspector has no password.
        package let key: String?
        package let bytes: Int
    }

    package let stateBytes: Int
    package let stateLimitBytes: Int?
    /// The largest first.
    package let largestKeys: [LargestKey]
    package let keyLimitBytes: Int
    package let indexBytes: Int
    package let indexLimitBytes: Int?
    package let processBytes: Int?
    package let processLimitBytes: Int?
    package let warnings: [String]

    init(_ sizes: ClusterStatus.Sizes, showsData: Bool) {
        stateBytes = sizes.stateBytes
        stateLimitBytes = sizes.stateLimitBytes
        let largest = sizes.largestKeys.map {
            LargestKey(kind: $0.key, key: showsData ? $0.value.key : nil, bytes: $0.value.bytes)
        }
        largestKeys = largest.sorted { $0.bytes == $1.bytes ? $0.kind < $1.kind : $0.bytes > $1.bytes }
        keyLimitBytes = sizes.keyLimitBytes
        indexBytes = sizes.indexBytes
        indexLimitBytes = sizes.indexLimitBytes
        processBytes = sizes.processBytes
        processLimitBytes = sizes.processLimitBytes
        warnings = sizes.warnings.map { showsData ? $0 : "a size is near its limit. \(InspectedProgram.hiddenText)" }
    }
}
