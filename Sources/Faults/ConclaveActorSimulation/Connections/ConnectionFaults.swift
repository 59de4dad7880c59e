internal import Conclave
internal import ConclaveText

/// The period in which the connections of one machine get faults.
///
/// A fault at a random time rarely falls between a request and its answer. So these are surprises: each occasion is the
/// opening of a connection, or the moment before or after a chunk arrives.
struct ConnectionFaults {
    let driver: FaultDriver
    let end: UInt64
    let restart: @Sendable () throws -> Void
    /// Busy connections would otherwise leave a machine no time to work.
    var crashesLeft = 3
}

extension SimulatedMachine {
    /// - Parameter restart: crashes the machine, and starts it again. It must not retain the simulation.
    package func injectConnectionFaults(
        with driver: FaultDriver,
        for duration: Duration,
        restart: @escaping @Sendable () throws -> Void
    ) {
        let end = world.moment(after: duration)
        world.tcp.locked {
            guard end >= world.tcp.faults[number]?.end ?? 0 else { return }
            world.tcp.faults[number] = ConnectionFaults(driver: driver, end: end, restart: restart)
        }
    }
}

extension KernelSocket {
    private struct Offer {
        let faults: ConnectionFaults
        /// The end whose machine has the faults.
        let victim: KernelSocket
        let other: KernelSocket
        let number: Int
        var dice: SimulationRandom
    }

    private static let longestStall: UInt64 = 10_000_000_000

    /// May cause a fault of this connection. Call it outside of the lock.
    func offerFault() {
        guard var offer = tcp.locked(makeOffer) else { return }
        let isDrawn = offer.dice.happens(perMille: wire.faultsPerMille)
        let victim = offer.victim
        let other = offer.other
        let driver = offer.faults.driver
        let dialer = victim.isDialer ? victim : other
        let title = "connection \(connection)"
        func happens(_ kind: String, _ text: @autoclosure () -> String) -> Bool {
            driver.causesSurprise(at: UInt64(id) << 24, offer: offer.number, isDrawn: isDrawn) {
                InjectedFault(text(), kind: "connection-" + kind)
            }
        }
        switch offer.dice.next() % 10 {
        case 0, 1, 2:
            guard happens("reset", "\(title) is reset") else { return }
            tcp.locked { for socket in [victim, other] { socket.takeReset() } }
        case 3:
            guard happens("cut", "\(title) is cut, and neither side gets an error") else { return }
            tcp.locked(cut)
        case 4:
            let isInSend = Bool.random(using: &offer.dice)
            let text = "\(dialer.kernel.name) half-closes \(title)\(isInSend ? " in its next write" : "")"
            guard tcp.locked({ dialer.outputState == .open }), happens("half-close", text) else { return }
            tcp.locked { if isInSend { dialer.outputState = .closesInSend } else { _ = dialer.closeOutput() } }
        case 5, 6, 7:
            let longest = Self.longestStall / [1, 1, 10, 100][Int(offer.dice.next() % 4)]
            let length = min(UInt64.random(in: longest / 4...longest, using: &offer.dice), offer.faults.end - world.now)
            let (sender, reader) = offer.dice.happens(perMille: 700) ? (victim, other) : (other, victim)
            let time = Duration.nanoseconds(length).secondsText
            guard happens("stall", "\(reader.kernel.name) takes nothing from \(title) for \(time) s") else { return }
            tcp.locked { sender.stall(for: length) }
        default:
            let text = "\(victim.kernel.name) crashes while it uses \(title), and restarts"
            guard offer.faults.crashesLeft > 0, happens("crash", text) else { return }
            tcp.locked { tcp.faults[victim.kernel.machine]?.crashesLeft -= 1 }
            driver.causeSilently(offer.faults.restart)
        }
    }

    private func makeOffer() -> Offer? {
        guard !tcp.faults.isEmpty, state == .open, !wire.isCut, let peer, peer.state == .open else { return nil }
        wire.occasions += 1
        // Its own numbers, so that a fault stays the same when `explore` leaves out others.
        var dice = tcp.random(salt: wire.occasions << 32 | id)
        let ends = Bool.random(using: &dice) ? [(self, peer), (peer, self)] : [(peer, self), (self, peer)]
        // A socket can outlive its process.
        for (victim, other) in ends where victim.kernel.isUp {
            guard let faults = tcp.faults[victim.kernel.machine], world.now < faults.end else { continue }
            return Offer(faults: faults, victim: victim, other: other, number: wire.occasions - 1, dice: dice)
        }
        return nil
    }
}
