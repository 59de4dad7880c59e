// Fault plans as text, with one fault in each line. People can read, change and replay them.

internal import Conclave
internal import RaftCore

extension FaultPlan: CustomStringConvertible {
    /// Lines such as `1250 ms  power-cut 2`.
    package var description: String {
        steps.map { step in
            let time = "\(step.time.milliseconds)"
            return String(repeating: " ", count: max(0, 7 - time.count)) + "\(time) ms  \(step.fault)"
        }.joined(separator: "\n")
    }
}

extension Fault: CustomStringConvertible {
    package var description: String {
        switch self {
        case .network(let faults):
            "network \(faults.delay.lowerBound.microseconds)-\(faults.delay.upperBound.microseconds) us "
                + "drop \(faults.dropsPerMille) duplicate \(faults.duplicatesPerMille) reorder \(faults.reordersPerMille) "
                + "straggle \(faults.stragglersPerMille)"
        case .cut(let from, let to): "cut \(from.word) \(to.word)"
        case .isolate(let node): "isolate \(node.word)"
        case .shape(let shape, let node): "\(shape.rawValue) \(node.word)"
        case .slowLink(let from, let to, let delay):
            "slow-link \(from.word) \(to.word) \(delay.milliseconds) ms"
        case .thinLinks(let node, let rate): "thin-links \(node.word) \(rate) kbit/s"
        case .disconnect(let one, let other): "disconnect \(one.word) \(other.word)"
        case .heal: "heal"
        case .pause(let node, let duration): "pause \(node.word) \(duration.milliseconds) ms"
        case .busyWorkers(let node, let duration): "busy-workers \(node.word) \(duration.milliseconds) ms"
        case .kill(let node): "kill \(node.word)"
        case .powerCut(let node): "power-cut \(node.word)"
        case .restart(let node): "restart \(node.word)"
        case .clockRate(let node, let rate): "clock-rate \(node.word) \(rate) ppm"
        case .clockJump(let node, let duration): "clock-jump \(node.word) \(duration.milliseconds) ms"
        case .wrongClock(let node, let seconds): "wrong-clock \(node.word) \(seconds) s"
        case .failSync(let node): "fail-sync \(node.word)"
        case .failWrite(let node): "fail-write \(node.word)"
        case .failRead(let node): "fail-read \(node.word)"
        case .slowDisk(let node, let delay): "slow-disk \(node.word) \(delay.milliseconds) ms"
        case .hangDisk(let node, let duration): "hang-disk \(node.word) \(duration.milliseconds) ms"
        case .fillDisk(let node): "fill-disk \(node.word)"
        case .freeDisk(let node): "free-disk \(node.word)"
        case .rot(let node): "rot \(node.word)"
        case .rotIdentity(let node): "rot-identity \(node.word)"
        case .rotSnapshot(let node): "rot-snapshot \(node.word)"
        case .misdirectWrite(let node): "misdirect-write \(node.word)"
        case .loseWrites(let node): "lose-writes \(node.word)"
        case .oldCopy(let node): "old-copy \(node.word)"
        case .wipe(let node): "wipe \(node.word)"
        case .replace(let node): "replace \(node.word)"
        case .swap(let one, let other): "swap \(one.word) \(other.word)"
        case .demote(let node): "demote \(node.word)"
        case .transfer(let node): "transfer \(node.word)"
        case .deafen(let node): "deafen \(node.word)"
        case .reboot(let node): "reboot \(node.word)"
        case .blackout: "blackout"
        case .stop(let node): "stop \(node.word)"
        case .join(let seconds): "join \(seconds) s"
        case .remove(let node): "remove \(node.word)"
        case .switchBuild(let node): "switch-build \(node.word)"
        case .rollback: "rollback"
        case .repair: "repair"
        case .check: "check"
        }
    }

    init?(words: [String]) {
        guard words[0] != "network" else {
            guard words.count == 11, let faults = NetworkFaults(words: words) else { return nil }
            self = .network(faults)
            return
        }
        let isMeasured = words.count >= 3 && ["s", "ms", "ppm", "kbit/s"].contains(words.last)
        let numbers = words.dropFirst().dropLast(isMeasured ? 2 : 0)
        let nodes = numbers.compactMap(NodeID.init(word:))
        guard nodes.count == numbers.count,
            let fault = isMeasured ? Self(words[0], nodes, measure: words.suffix(2)) : Self(words[0], nodes)
        else { return nil }
        self = fault
    }

    /// Each fault without a measure, for the given places.
    private static func plain(_ one: NodeID, _ other: NodeID) -> [Fault] {
        [
            .heal, .blackout, .rollback, .repair, .check, .cut(from: one, to: other), .disconnect(one, other),
            .swap(one, other), .isolate(one), .deafen(one), .kill(one), .powerCut(one), .restart(one), .reboot(one),
            .failSync(one), .failWrite(one), .failRead(one), .fillDisk(one), .freeDisk(one), .rot(one),
            .rotIdentity(one), .rotSnapshot(one), .misdirectWrite(one), .loseWrites(one), .oldCopy(one), .wipe(one),
            .replace(one), .demote(one), .transfer(to: one), .stop(one), .remove(one), .switchBuild(one),
        ] + LinkShape.allCases.map { .shape($0, one) }
    }

    private static let plainNames = plain(.leader, .leader).map { String($0.description.prefix { $0 != " " }) }

    private init?(_ name: String, _ nodes: [NodeID]) {
        guard let index = Self.plainNames.firstIndex(of: name) else { return nil }
        self = Self.plain(nodes.first ?? .leader, nodes.last ?? .leader)[index]
        guard places == nodes else { return nil }
    }

    private init?(_ name: String, _ nodes: [NodeID], measure: ArraySlice<String>) {
        guard let unit = measure.last, let number = measure.first.flatMap({ Int64($0) }) else { return nil }
        if unit == "s", let seconds = Int32(exactly: number).map(Int.init) {
            switch (name, nodes.count) {
            case ("wrong-clock", 1): self = .wrongClock(nodes[0], seconds: seconds)
            case ("join", 0): self = .join(seconds: seconds)
            default: return nil
            }
            return
        }
        if name == "clock-rate", nodes.count == 1, unit == "ppm" {
            guard (-100_000...100_000).contains(number) else { return nil }
            self = .clockRate(nodes[0], partsPerMillion: Int(number))
            return
        }
        if name == "thin-links", nodes.count == 1, unit == "kbit/s" {
            guard (1...100_000_000).contains(number) else { return nil }
            self = .thinLinks(nodes[0], kilobitsPerSecond: Int(number))
            return
        }
        guard unit == "ms", (0...86_400_000).contains(number) else { return nil }
        switch (name, nodes.count) {
        case ("slow-link", 2): self = .slowLink(from: nodes[0], to: nodes[1], .milliseconds(number))
        case ("pause", 1): self = .pause(nodes[0], .milliseconds(number))
        case ("busy-workers", 1): self = .busyWorkers(nodes[0], .milliseconds(number))
        case ("clock-jump", 1): self = .clockJump(nodes[0], .milliseconds(number))
        case ("slow-disk", 1): self = .slowDisk(nodes[0], .milliseconds(number))
        case ("hang-disk", 1): self = .hangDisk(nodes[0], .milliseconds(number))
        default: return nil
        }
    }
}

extension NodeID {
    fileprivate var word: String { self == .leader ? "leader" : self == .holder ? "holder" : "\(rawValue)" }

    fileprivate init?(word: String) {
        let numbered = UInt64(word).map { NodeID($0) }.flatMap { $0.isAim ? nil : $0 }
        guard let place = numbered ?? [.leader, .holder].first(where: { $0.word == word }) else { return nil }
        self = place
    }
}

extension NetworkFaults {
    /// Parses `network 50-2000 us drop 0 duplicate 0 reorder 0 straggle 0`.
    fileprivate init?(words: [String]) {
        let bounds = words[1].split(separator: "-").compactMap { Int64($0) }
        let rates = [4, 6, 8, 10].compactMap { Int(words[$0]) }.filter { (0...1_000).contains($0) }
        guard bounds.count == 2, bounds[0] >= 0, bounds[0] <= bounds[1], bounds[1] <= 60_000_000, rates.count == 4,
            [words[2], words[3], words[5], words[7], words[9]] == ["us", "drop", "duplicate", "reorder", "straggle"]
        else { return nil }
        self.init()
        delay = .microseconds(bounds[0]) ... .microseconds(bounds[1])
        dropsPerMille = rates[0]
        duplicatesPerMille = rates[1]
        reordersPerMille = rates[2]
        stragglersPerMille = rates[3]
    }
}

extension Duration {
    var milliseconds: UInt64 { nanoseconds / 1_000_000 }

    var microseconds: UInt64 { nanoseconds / 1_000 }
}
