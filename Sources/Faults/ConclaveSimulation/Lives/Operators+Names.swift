internal import Conclave
internal import ConclaveActorSimulation

/// What operators do with host names. Without a name server, these steps do nothing.
extension Operators {
    var names: NameServer? { life.portTable.names }

    func pointName(to server: Installation) {
        guard names?.point(server.host, to: server.socket) == true else { return }
        life.site.story.tell("operators point \(server.host) to \(server.name)")
    }

    /// Runs before an addition. A new name may not exist yet, but a used one must lead to the new machine or to none.
    mutating func prepareName(of server: Installation) async {
        guard let names else { return }
        guard names.knows(server.host) || !chooses("name-after-addition", oneIn: 2) else { return }
        pointName(to: server)
        let former = oldMachines.filter { $0.host == server.host && life.ids.contains($0.number) }
        guard !former.isEmpty else { return }
        // The manual says to stop that machine because of caches. It does no harm once they have expired.
        if chooses("old-machine-had-the-name", oneIn: 2) {
            await simulation.sleep(for: names.remainingCacheTime(of: server.host))
        } else {
            for machine in former { life.stop(machine) }
        }
    }

    /// Runs after an addition.
    mutating func finishName(of server: Installation) async {
        guard names?.knows(server.host) == false else { return }
        await pause(upTo: .seconds(2))
        pointName(to: server)
    }

    /// The member finds the others at the hosts from which they connect.
    mutating func restartWithoutNames(_ member: Installation) async throws {
        guard let names else { return }
        // Health does not show whether followers have found each other.
        await simulation.sleep(for: NameServer.settlingTime)
        names.setDown(true)
        defer { names.setDown(false) }
        life.stop(member)
        await pause(upTo: .seconds(1))
        try life.start(member)
        try await waitForHealth()
    }
}
