// The words of faults, for plans, the live page, torture and the harness.

import ConclaveText
import RaftCore

extension Fault: CustomStringConvertible {
    /// The fault as a plan spells it. Scenario files store these words.
    package var description: String {
        switch self {
        case .frames(let faults):
            "network \(faults.delay.lowerBound.microseconds)-\(faults.delay.upperBound.microseconds) us "
                + "drop \(faults.drops) duplicate \(faults.duplicates) reorder \(faults.reorders) "
                + "straggle \(faults.stragglers)"
        case .cut(let from, let to): "cut \(from.word) \(to.word)"
        case .cutBothWays(let one, let other): "cut-both-ways \(one.word) \(other.word)"
        case .split(let side): "split \(side.map(\.word).joined(separator: " "))"
        case .slowBothWays(let one, let other, let delay): "slow \(one.word) \(other.word) \(delay.milliseconds) ms"
        case .healLinks(let one, let other): "heal \(one.word) \(other.word)"
        case .suspend(let node): "pause \(node.word)"
        case .resume(let node): "resume \(node.word)"
        case .killAndStart(let node): "kill-and-start \(node.word)"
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

    /// The fault for messages. As in the manual's table, `cut` is `cut-one-way` and `restart` is `start`.
    package var unambiguousText: String {
        switch self {
        case .cut(let from, let to): "cut-one-way \(from.word) \(to.word)"
        case .restart(let node): "start \(node.word)"
        default: description
        }
    }
}

extension Fault {
    /// The names of `unambiguousText` that differ from those of `description`.
    private static let storedNames = ["cut-one-way": "cut", "start": "restart"]

    /// The delay of `slow 1 2`. A round trip stays shorter than the default election timeout.
    package static let usualDelay = Duration.milliseconds(100)

    /// Says that `words` are not a fault.
    package static func refusal(of words: [String]) -> String {
        let text = words.joined(separator: " ").excerpt
        return "'\(text)' is not a fault with valid arguments; the manual's 'Table of faults' lists them"
    }

    /// Parses words in lowercase, such as `kill 1` or `pause leader 1.5s`.
    package init?(_ words: [String]) {
        guard let first = words.first else { return nil }
        let words = [Self.storedNames[first] ?? first] + words.dropFirst().flatMap(Self.separatingUnit)
        guard let fault = Fault(words: words) ?? Fault(words: Self.inMilliseconds(words)) else { return nil }
        self = fault
    }

    /// `150ms` is `150 ms`.
    static func separatingUnit(_ word: String) -> [String] {
        let number = word.utf8.prefix { $0.isDigit || $0 == UInt8(ascii: "-") || $0 == UInt8(ascii: ".") }
        guard number.last?.isDigit == true, number.endIndex < word.endIndex else { return [word] }
        return [number, word.utf8[number.endIndex...]].map { String(decoding: $0, as: UTF8.self) }
    }

    /// `pause 1 2 s` is `pause 1 2000 ms`.
    private static func inMilliseconds(_ words: [String]) -> [String] {
        let time = Quantity(words.suffix(2).joined(separator: " "))?.milliseconds(defaultUnit: "")
        return time.map { words.dropLast(2) + ["\($0)", "ms"] } ?? words
    }

    private init?(words: [String]) {
        guard words[0] != "network" else {
            guard words.count == 11, let faults = FrameFaults(words: words) else { return nil }
            self = .frames(faults)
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
            .cutBothWays(one, other), .slowBothWays(one, other, usualDelay), .healLinks(one, other), .suspend(one),
            .resume(one), .killAndStart(one),
        ] + LinkShape.allCases.map { .shape($0, one) }
    }

    private static let plainNames = plain(.leader, .leader).map { String($0.description.prefix { $0 != " " }) }

    private init?(_ name: String, _ nodes: [NodeID]) {
        if name == "split", !nodes.isEmpty {
            self = .split(nodes)
            return
        }
        let candidates = zip(Self.plainNames, Self.plain(nodes.first ?? .leader, nodes.last ?? .leader))
        guard let (_, fault) = candidates.first(where: { $0 == name && $1.places == nodes }) else { return nil }
        self = fault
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
        case ("slow", 2): self = .slowBothWays(nodes[0], nodes[1], .milliseconds(number))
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
    /// As a fault names it: `2` or `leader`.
    package var word: String { self == .leader ? "leader" : self == .holder ? "holder" : "\(rawValue)" }

    fileprivate init?(word: String) {
        let numbered = UInt64(word).map { NodeID($0) }.flatMap { $0.isAim ? nil : $0 }
        guard let place = numbered ?? [.leader, .holder].first(where: { $0.word == word }) else { return nil }
        self = place
    }
}

extension FrameFaults {
    /// Parses `network 50-2000 us drop 0 duplicate 0 reorder 0 straggle 0`.
    fileprivate init?(words: [String]) {
        let bounds = words[1].split(separator: "-").compactMap { Int64($0) }
        let rates = [4, 6, 8, 10].compactMap { Int(words[$0]) }.filter { (0...1_000).contains($0) }
        guard bounds.count == 2, bounds[0] >= 0, bounds[0] <= bounds[1], bounds[1] <= 60_000_000, rates.count == 4,
            [words[2], words[3], words[5], words[7], words[9]] == ["us", "drop", "duplicate", "reorder", "straggle"]
        else { return nil }
        let delay: ClosedRange<Duration> = .microseconds(bounds[0]) ... .microseconds(bounds[1])
        self.init(delay: delay, drops: rates[0], duplicates: rates[1], reorders: rates[2], stragglers: rates[3])
    }
}

extension Duration {
    fileprivate var microseconds: Int128 { attoseconds / 1_000_000_000_000 }

    fileprivate var milliseconds: Int128 { microseconds / 1000 }
}
