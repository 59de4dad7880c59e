import Conclave
import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveCommand
@testable import ConclaveLauncher
@testable import ConclaveProgram
@testable import ConclaveStoreNode
@testable import ConclaveText

@Suite("The launcher's decisions", .admitted(.computing))
struct ClusterLauncherTests {
    private let one = NodeID(1)
    private let two = NodeID(2)

    private func role(_ id: NodeID, _ role: ServerRole, term: UInt64) -> LauncherEvent {
        .wrote(id, line: NodeEvent.role(id: id, role: role, term: Term(term), leader: nil).jsonLine)
    }

    private func ready(_ id: NodeID) -> LauncherEvent {
        .wrote(id, line: NodeEvent.ready(id: id, clientPort: 7001, peerPort: 7101).jsonLine)
    }

    /// Two servers with pids 11 and 12 that have listened since time zero.
    private func running() -> ClusterLauncher {
        var launcher = ClusterLauncher(ClusterPlan(ClusterOptions(nodes: 2), clusterID: .unnamed))
        #expect(launcher.handle(.begin, at: .zero) == [.spawn(one), .spawn(two)])
        for (id, pid) in [(one, Int32(11)), (two, 12)] {
            _ = launcher.handle(.spawned(id, pid: pid), at: .zero)
            #expect(launcher.handle(ready(id), at: .zero) == [.announce(.nodeReady(id: id))])
        }
        return launcher
    }

    @Test("a started server gets its pid file and is announced with its ports")
    func started() {
        var launcher = ClusterLauncher(ClusterPlan(ClusterOptions(nodes: 2), clusterID: .unnamed))
        _ = launcher.handle(.begin, at: .zero)
        #expect(
            launcher.handle(.spawned(two, pid: 12), at: .zero) == [
                .writeProcessID(two, pid: 12),
                .announce(.nodeStarted(id: two, pid: 12, clientPort: 7002, peerPort: 7102)),
            ]
        )
        #expect(launcher.rows.map(\.state) == ["starting", "starting"])
    }

    @Test("the cluster is ready once, when all servers listen and one leads")
    func clusterReady() {
        var launcher = ClusterLauncher(ClusterPlan(ClusterOptions(nodes: 2), clusterID: .unnamed))
        _ = launcher.handle(.begin, at: .zero)
        _ = launcher.handle(.spawned(one, pid: 11), at: .zero)
        _ = launcher.handle(.spawned(two, pid: 12), at: .zero)
        _ = launcher.handle(ready(one), at: .zero)
        #expect(
            launcher.handle(role(one, .leader, term: 1), at: .zero) == [.announce(.leader(id: one, term: Term(1)))]
        )
        #expect(
            launcher.handle(ready(two), at: .zero) == [.announce(.nodeReady(id: two)), .announce(.clusterReady)]
        )
        #expect(
            launcher.handle(role(two, .leader, term: 2), at: .zero) == [.announce(.leader(id: two, term: Term(2)))]
        )
    }

    @Test("a leader is announced only if its term is higher than any before")
    func leaderTerms() {
        var launcher = running()
        #expect(launcher.handle(role(one, .leader, term: 3), at: .zero).contains(.announce(.clusterReady)))
        #expect(launcher.handle(role(one, .leader, term: 3), at: .zero) == [])
        #expect(launcher.handle(role(two, .leader, term: 2), at: .zero) == [])
        #expect(launcher.handle(role(two, .leader, term: 3), at: .zero) == [])
        #expect(
            launcher.handle(role(two, .leader, term: 4), at: .zero) == [.announce(.leader(id: two, term: Term(4)))]
        )
    }

    @Test("a role is announced when it changes, not with each term")
    func otherRoles() {
        var launcher = running()
        let follows = LauncherAction.announce(.roleChanged(id: one, role: .follower, term: Term(1)))
        #expect(launcher.handle(role(one, .follower, term: 1), at: .zero) == [follows])
        #expect(launcher.handle(role(one, .follower, term: 2), at: .zero) == [])
        #expect(launcher.rows[0].term == "2")
    }

    @Test(
        "lines that are not events are ignored",
        arguments: ["", "hello", "{}", "{\"event\":\"new\",\"id\":1}", "[1]"]
    )
    func strangeLines(line: String) {
        var launcher = running()
        let before = launcher.rows
        #expect(launcher.handle(.wrote(one, line: line), at: .zero) == [])
        #expect(launcher.rows == before)
    }

    @Test("a crashed server is restarted, and each crash in a row doubles the delay")
    func backoff() {
        var launcher = running()
        for (tenths, pid) in zip([1, 2, 4, 8, 16, 32, 50, 50], Int32(11)...) {
            let delay = Duration.milliseconds(tenths * 100)
            #expect(
                launcher.handle(.exited(one, .signal(9)), at: .zero) == [
                    .removeProcessID(one),
                    .announce(.nodeExited(id: one, pid: pid, status: .signal(9), restartIn: delay)),
                    .schedule(.restart(one), after: delay),
                ]
            )
            #expect(launcher.rows[0].state == "restarting in \(delay.secondsText) s")
            #expect(launcher.handle(.timerFired(.restart(one)), at: .zero) == [.spawn(one)])
            _ = launcher.handle(.spawned(one, pid: pid + 1), at: .zero)
        }
    }

    @Test("after a run of ten seconds, the restart delay is the shortest again")
    func backoffResets() {
        var backoff = Backoff.servers
        #expect(backoff.next(afterLifetime: .zero) == .milliseconds(100))
        #expect(backoff.next(afterLifetime: .milliseconds(9_999)) == .milliseconds(200))
        #expect(backoff.next(afterLifetime: .seconds(10)) == .milliseconds(100))
        #expect(backoff.next(afterLifetime: .zero) == .milliseconds(200))
    }

    @Test("a server that cannot be started is tried again later")
    func spawnFails() {
        var launcher = ClusterLauncher(ClusterPlan(ClusterOptions(nodes: 1), clusterID: .unnamed))
        _ = launcher.handle(.begin, at: .zero)
        #expect(
            launcher.handle(.spawnFailed(one, reason: "no memory"), at: .zero) == [
                .announce(.error("server 1 cannot start: no memory")),
                .schedule(.restart(one), after: .milliseconds(100)),
            ]
        )
        #expect(launcher.handle(.timerFired(.restart(one)), at: .zero) == [.spawn(one)])
    }

    @Test("a server with wrong arguments or data is not restarted", arguments: [Int32(64), 65])
    func permanentFailure(code: Int32) {
        var launcher = running()
        let actions = launcher.handle(.exited(one, .code(code)), at: .zero)
        #expect(
            actions.contains(.announce(.nodeExited(id: one, pid: 11, status: .code(code), restartIn: nil)))
        )
        #expect(!actions.contains { if case .schedule = $0 { true } else { false } })
        #expect(launcher.rows[0].state == "failed (exit code \(code))")
        let last = launcher.handle(.exited(two, .code(code)), at: .zero)
        #expect(last.last == .exit(ExitCode(rawValue: code)!))
    }

    @Test("the launcher's own program replaces a new one that rejects its arguments")
    func rejectedUpgrade() {
        var launcher = running()
        let actions = launcher.handle(.exited(one, .code(64), hasOtherVersion: true), at: .zero)
        #expect(actions.last == .schedule(.restart(one), after: .milliseconds(100)))
        #expect(launcher.handle(.timerFired(.restart(one)), at: .zero) == [.spawn(one)])
    }

    @Test("a server that exits with another code is restarted", arguments: [Int32(0), 69, 70, 74])
    func otherCodes(code: Int32) {
        var launcher = running()
        let actions = launcher.handle(.exited(one, .code(code)), at: .zero)
        #expect(actions.last == .schedule(.restart(one), after: .milliseconds(100)))
    }

    @Test("stopping terminates each server, and succeeds when all have exited")
    func stops() {
        var launcher = running()
        #expect(
            launcher.handle(.stopRequested, at: .zero) == [
                .announce(.stopping), .terminate(pid: 11), .terminate(pid: 12),
                .schedule(.stopTimeout, after: .seconds(5)),
            ]
        )
        #expect(
            launcher.handle(.exited(two, .code(0)), at: .zero) == [
                .removeProcessID(two), .announce(.nodeExited(id: two, pid: 12, status: .code(0), restartIn: nil)),
            ]
        )
        #expect(
            launcher.handle(.exited(one, .code(0)), at: .zero).suffix(2) == [.announce(.stopped), .exit(.success)]
        )
        #expect(launcher.handle(.timerFired(.stopTimeout), at: .zero) == [])
    }

    @Test("a server that waits for its restart is not started while stopping")
    func stopDuringRestart() {
        var launcher = running()
        _ = launcher.handle(.exited(one, .signal(9)), at: .zero)
        _ = launcher.handle(.stopRequested, at: .zero)
        #expect(launcher.handle(.timerFired(.restart(one)), at: .zero) == [])
        #expect(launcher.handle(.exited(two, .code(0)), at: .zero).last == .exit(.success))
    }

    @Test("stopping ends at once if no server runs")
    func stopWithNoneAlive() {
        var launcher = running()
        _ = launcher.handle(.exited(one, .signal(9)), at: .zero)
        _ = launcher.handle(.exited(two, .signal(9)), at: .zero)
        #expect(launcher.handle(.stopRequested, at: .zero).suffix(2) == [.announce(.stopped), .exit(.success)])
    }

    @Test("only servers that do not stop in time are killed")
    func stopTimeout() {
        var launcher = running()
        _ = launcher.handle(.stopRequested, at: .zero)
        _ = launcher.handle(.exited(one, .code(0)), at: .zero)
        #expect(
            launcher.handle(.timerFired(.stopTimeout), at: .seconds(5)) == [
                .announce(.error("killing servers that did not stop within 5 s: 2")), .kill(pid: 12),
                .schedule(.killTimeout, after: .seconds(5)),
            ]
        )
        #expect(launcher.handle(.exited(two, .signal(9)), at: .seconds(5)).last == .exit(.success))
    }

    @Test("a second Ctrl-C kills at once, and a third changes nothing")
    func secondStop() {
        var launcher = running()
        _ = launcher.handle(.stopRequested, at: .zero)
        #expect(launcher.handle(.stopRequested, at: .seconds(1)).prefix(2) == [.kill(pid: 11), .kill(pid: 12)])
        #expect(launcher.handle(.stopRequested, at: .seconds(2)) == [])
        #expect(launcher.handle(.timerFired(.stopTimeout), at: .seconds(5)) == [])
    }

    @Test("a signal that arrives twice at once does not count as a second Ctrl-C")
    func echoedStop() {
        var launcher = running()
        _ = launcher.handle(.stopRequested, at: .zero)
        #expect(launcher.handle(.stopRequested, at: .milliseconds(499)) == [])
        #expect(launcher.handle(.stopRequested, at: .milliseconds(500)).first == .kill(pid: 11))
    }

    @Test("the launcher exits even if processes survive SIGKILL")
    func killTimeout() {
        var launcher = running()
        _ = launcher.handle(.stopRequested, at: .zero)
        _ = launcher.handle(.stopRequested, at: .seconds(1))
        #expect(launcher.handle(.timerFired(.killTimeout), at: .zero).last == .exit(.software))
        #expect(launcher.handle(.exited(one, .signal(9)), at: .zero) == [])
    }

    @Test("a closed output stops the cluster, and further writes do not kill servers")
    func outputClosed() {
        var launcher = running()
        #expect(launcher.handle(.outputClosed, at: .zero).contains(.terminate(pid: 11)))
        #expect(launcher.handle(.outputClosed, at: .zero) == [])
        _ = launcher.handle(.exited(one, .code(0)), at: .zero)
        #expect(launcher.handle(.exited(two, .code(0)), at: .zero).last == .exit(.ioError))
    }
}
