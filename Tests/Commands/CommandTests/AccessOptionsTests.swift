import ConclaveNet
import ConclaveRaftLog
import ConclaveTestSupport
import Foundation
import RaftTestSupport
import Testing

@testable import ConclaveCommand
@testable import ConclaveLauncher
@testable import ConclaveStoreNode

@Suite("Options for hosts and secrets", .admitted(.realTime)) final class AccessOptionsTests {
    private let temporary: TemporaryDirectory
    private var file: String { temporary["secret"] }

    init() throws {
        temporary = try .created()
        try Data("sesame\r\n".utf8).write(to: URL(filePath: file))
    }

    /// The hosts that a server listens on and advertises, or the reason why it does not start.
    private func outcome(_ line: String) -> String {
        let text = line.replacing("BOTH", with: "--password-file FILE --cluster-secret-file FILE")
            .replacing("node", with: "node --id 1 --client-port 2 --peer-port 1 --data d")
        do throws(UsageError) {
            var request = try CommandLineRequest(
                arguments: text.split(separator: " ").map { $0 == "FILE" ? file : String($0) }
            )
            if case .cluster(let options) = request {
                let plan = ClusterPlan(options, clusterID: .unnamed)
                request = try CommandLineRequest(arguments: plan.arguments(for: plan.servers[0]))
            }
            guard case .node(let options) = request else { return "not a server" }
            #expect(options.access.password == Secret("sesame".utf8))
            let access = options.access
            let secrets = access.oldClusterSecretFile == nil ? "" : " with two secrets"
            return "\(access.hostName?.host ?? access.host.host) as \(access.advertisedHost.host)\(secrets)"
        } catch {
            return error.message
        }
    }

    @Test("without a cluster secret, the password protects the peer port")
    func passwordAsSecret() throws {
        let access = try AccessOptions(ScannedArguments(["--password-file", file], subcommand: .cluster))
        #expect(access.clusterSecret == Secret("sesame".utf8))
    }

    @Test("a server finds its addresses, or says which option is missing")
    func addresses() {
        let cases = [
            ("cluster --host 0.0.0.0 BOTH", "0.0.0.0 as 127.0.0.1"),
            ("cluster --host :: --advertise fd00::1 BOTH", ":: as fd00::1"),
            ("cluster --host 10.0.0.1 --password-file FILE", "Pass --cluster-secret-file FILE,"),
            ("cluster --host 10.0.0.1 --cluster-secret-file FILE", "Pass --password-file FILE,"),
            ("cluster --host 10.0.0.1 --advertise 127.0.0.1 BOTH", "Leave out --advertise"),
            ("node --join 127.0.0.1:1 --advertise ::1", "Leave out --advertise"),
            ("cluster --host example.org BOTH", "--host 0.0.0.0 --advertise example.org"),
            ("cluster --host 0.0.0.0 --advertise a.test BOTH", "0.0.0.0 as a.test"),
            ("node --peers 1=A.test:1,2=b.test:1 BOTH", "a.test as a.test"),
            ("node --peers 1=a.test:1 --host 0.0.0.0 BOTH", "0.0.0.0 as a.test"),
            ("node --peers 1=a.test:1,2=A.test:1 BOTH", "to two servers"),
            ("node --peers 1=127.0.0.1:1,2=b.test:1", "with the address b.test"),
            ("node --peers 1=10.0.0.256:1 BOTH", "is not an address"),
            ("node --join a.test:1 --host :: --advertise d.test BOTH", ":: as d.test"),
            ("node --join a.test:1 --host d.test BOTH", "d.test as d.test"),
            ("node --join a.test:1 --host :: --advertise d.test:1 BOTH", "without a port"),
            ("cluster --old-secret-file FILE", "needs the new secret"),
            ("cluster --old-secret-file FILE BOTH", "127.0.0.1 as 127.0.0.1 with two secrets"),
            ("node --peers 1=10.0.0.1:1,2=10.0.0.2:1 BOTH", "10.0.0.1 as 10.0.0.1"),
            ("node --peers 1=10.0.0.1:1 --host 0.0.0.0 BOTH", "0.0.0.0 as 10.0.0.1"),
            ("node --peers 1=127.0.0.1:1,2=10.0.0.2:1", "with the address 10.0.0.2"),
            ("node --peers 1=0.0.0.0:1 BOTH", "only for --host"),
            ("node --join 10.0.0.2:1 BOTH", "--host HOST"),
            ("node --join 10.0.0.2:1 --host 0.0.0.0 BOTH", "--advertise HOST"),
            ("cluster --password-file /dev/null", "a regular file"),
            ("client --password-file /dev/null", "is empty"),
            ("status --password-file /dev/zero", "more than 512 bytes"),
        ]
        for (line, expected) in cases { #expect(outcome(line).contains(expected), "\(line)") }
    }

    @Test("a cluster without a secret refuses to add a server on another host", .timeLimit(.minutes(2)))
    func otherHost() async throws {
        let cluster = try TestCluster.ofStore(1)
        // Not `conclave add`, which would connect to these addresses to check their ports.
        for address in ["10.0.0.2:7101", "b.test:7101"] {
            let reply = try RawClient(cluster.clientAddress(cluster.running[0])).ask("RAFT.NODE ADD 2 \(address)")
            #expect(reply.contains("--cluster-secret-file"))
        }
        await cluster.shutdown()
    }
}
