import Conclave

/// One declared supervisor or worker, with its settings in Conclave's terms.
struct Node: Sendable {
    let kind: String
    let name: String
    let parent: String
    let settings: [String: String]

    init(_ words: [String]) {
        kind = words[0]
        name = words[1]
        parent = words[2]
        let pairs = words.dropFirst(3).map { $0.split(separator: "=").map(String.init) }
        settings = Dictionary(uniqueKeysWithValues: pairs.map { ($0[0], $0[1]) })
    }

    var options: SpawnOptions {
        let types: [String?: RestartType] = ["transient": .transient, "temporary": .temporary]
        return SpawnOptions(
            restart: types[settings["restart"]] ?? .permanent,
            shutdown: shutdown,
            isSignificant: settings["significant"] != nil,
            onStop: cancelsHandler ? .cancelHandler : .finishHandler
        )
    }

    /// STOPPING_ALWAYS_RUNS: in OTP, a worker finishes a slow start only if it traps exits.
    private var cancelsHandler: Bool { settings["on_stop"] != nil || settings["starting"] != nil && !trapsExits }

    private var shutdown: Shutdown? {
        switch settings["shutdown"] {
        case "kill": .brutalKill
        case "infinity": .infinite
        default: time(of: "shutdown").map { .timeout($0) }
        }
    }

    var strategy: SupervisionStrategy {
        ["one_for_all": .oneForAll, "rest_for_one": .restForOne][settings["strategy"]] ?? .oneForOne
    }
    var intensity: RestartIntensity { RestartIntensity(Int(settings["intensity"] ?? "5")!, per: .seconds(10_000_000)) }
    var autoShutdown: AutoShutdown { ["any": .anySignificant, "all": .allSignificant][settings["auto"]] ?? .never }
    var trapsExits: Bool { settings["traps"] != nil }

    func time(of key: String) -> Duration? { settings[key].map { .seconds(Int($0)!) } }
}
