import Conclave
import ConclaveDemoSupport
import Foundation

@main
struct FencedLock {
    static func main() async {
        let demo = Demo(
            "fenced-lock",
            about: """
                A lock with a lease and a fencing token, made of Redis commands.
                Start 'conclave cluster' on this machine first. The demo kills its leader, which the launcher restarts.
                """,
            options: ["port": 7001]
        )
        let first = UInt16(clamping: demo.numbers["port", default: 0])
        let cluster = Cluster(system: ActorSystem("clients"), ports: [first, first &+ 1, first &+ 2])
        do { try await play(demo, cluster) } catch { demo.expect(false, "\(error)") }
        await cluster.system.shutdown()
    }

    private static func play(_ demo: Demo, _ cluster: Cluster) async throws {
        let lock = LeasedLock(name: "demo-lock", cluster: cluster)
        let lease = 120_000
        var document = Document()

        demo.part("Ada takes the lock")
        demo.expect(
            try await cluster.send(["PING"]) != nil,
            "a cluster without a password runs on ports \(cluster.ports)"
        )
        let ada = try await retry("the lock") { try await lock.acquire(milliseconds: lease) }
        demo.expect(document.write("Ada's draft", token: ada.token), "she writes with token \(ada.token)")

        demo.part("The leader is killed")
        let leader = try await retry("a leader", cluster.leaderProcess)
        demo.expect(leader > 1 && kill(leader, SIGKILL) == 0, "kill -9 \(leader)")
        demo.expect(try await lock.renew(owner: ada.owner, milliseconds: lease), "the next leader renews Ada's lease")
        demo.expect(try await lock.acquire(milliseconds: lease) == nil, "Bob does not get the lock")

        demo.part("Ada stalls with 300 ms of her lease left")
        _ = try await lock.renew(owner: ada.owner, milliseconds: 300)
        let bob = try await retry("the lock") { try await lock.acquire(milliseconds: lease) }
        demo.expect(
            document.write("Bob's text", token: bob.token),
            "Bob gets the lock and writes with token \(bob.token)"
        )

        demo.part("Ada resumes, and believes that she has the lock")
        demo.expect(!document.write("Ada's text", token: ada.token), "the document rejects token \(ada.token)")
        demo.expect(try await !lock.renew(owner: ada.owner, milliseconds: lease), "she cannot renew her lease")
        try await lock.release(owner: ada.owner)
        demo.expect(try await lock.renew(owner: bob.owner, milliseconds: lease), "she cannot release Bob's lock")
        demo.expect(document.text == "Bob's text", "the document still has Bob's text")
        try await lock.release(owner: bob.owner)
    }
}
