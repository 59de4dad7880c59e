internal import Conclave
internal import ConclaveActorSimulation
internal import RaftCore

/// The slow disks and distant links of the profile `slow`. They last for the whole run, and no repair ends them.
///
/// Distant links have a round trip of 200 ms. Equal disks take 0.2, 0.4, 0.7 or 1 s for a sync, and different ones 0 to
/// 1 s.
struct LastingSlowness: Sendable {
    /// The longest sync that the default options allow.
    private static let longestSync = Duration.seconds(1)

    let hasDistantLinks: Bool
    /// The time of a sync, by the id of the server.
    private let syncs: [Duration]

    /// A quarter of the seeds each has distant links, equal slow disks, both, or disks of different speeds.
    init(seed: UInt64) {
        var random = SimulationRandom(seed: ~seed &+ 7 << 40)
        func drawSync(from tenths: [Int]) -> Duration {
            Self.longestSync * tenths[Int.random(in: tenths.indices, using: &random)] / 10
        }
        let common = drawSync(from: [2, 4, 7, 10])
        let mixed = Installation.ids.map { _ in drawSync(from: [0, 1, 4, 7, 10]) }
        let variant = Int.random(in: 0..<4, using: &random)
        hasDistantLinks = variant < 2
        syncs = variant == 3 ? mixed : Array(repeating: variant == 0 ? .zero : common, count: mixed.count)
    }

    func sync(of server: Installation) -> Duration { syncs[Int(server.id.rawValue) - 1] }
}
