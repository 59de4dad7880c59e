package import ConclaveStoreNode

package struct ClusterOptions: Equatable {
    /// More servers on one machine add no protection. Three servers survive the loss of one, five the loss of two.
    package static let nodeRange = 1...9
    /// The difference between a server's peer port and client port.
    package static let peerPortOffset = 100

    package var nodes = 3
    package var basePort = 7001
    package var httpPort = HTTPPort.automatic
    /// Links run through a proxy, and the page may inject faults.
    package var hasFaults = false
    package var dataDirectory = "./conclave-data"
    /// A backup with which to fill the empty data directory.
    package var restoreFile: String?
    /// The servers to replace if they have lost their data.
    package var replacedServers: [Int] = []
    package var leaseDriftPercent: Int?
    package var resources = ResourceOptions.defaults
    package var times = ServerTimes.defaults
    package var access = AccessOptions.defaults
    package var json = false

    package static var defaults: Self { Self() }
}
