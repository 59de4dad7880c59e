import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

@Suite(.admitted(.computing)) struct NameClaimsTests {
    private let name = clusterName("a")

    @Test("a registration is one command, and waits for a lease")
    func oneCommand() {
        var claims = NameClaims()
        #expect(claims.register(name, [1], 1).isEmpty)
        #expect(claims.setEpoch(4) == [.propose(ticket: 1, .register(name, epoch: 4, ticket: 1, [1]))])
        let answer = ClusterAnswer.bound(NameBinding(epoch: 4, token: 5, address: [1]))
        #expect(claims.answered(ticket: 1, answer) == [.grant(1, name, token: 5)])
        // The caller's timeout has won the race with the reply.
        #expect(claims.abandon(1, name) == [.propose(ticket: 2, .release(name, epoch: 4, ticket: 2))])
        #expect(claims.answered(ticket: 2, .done) == [.forget(name)])
        #expect(claims.isEmpty)
    }

    @Test("at most one window of commands is in flight")
    func window() {
        var claims = NameClaims()
        for number in 0...UInt64(NameClaims.window) { _ = claims.register(clusterName("\(number)"), [1], number) }
        #expect(claims.setEpoch(1).count == NameClaims.window)
        #expect(claims.answered(ticket: 1, .taken(by: NodeID(2))).count == 2)
    }

    /// A server and its cluster, between which commands and answers are lost, repeated and reordered.
    private struct Run {
        var state = ClusterState()
        var claims = NameClaims()
        var commands: [(ticket: UInt64, command: ClusterCommand)] = []
        var late: [ClusterCommand] = []
        var waiting: [(request: UInt64, name: ClusterName)] = []
        var held: [ClusterName: UInt64] = [:]

        mutating func perform(_ body: (inout NameClaims) -> [NameClaims.Step]) {
            for step in body(&claims) {
                switch step {
                case .propose(let ticket, let command): commands.append((ticket, command))
                case .grant(let request, let name, let token):
                    #expect(held.updateValue(token, forKey: name) ?? token == token)
                    waiting.removeAll { $0.request == request }
                case .finish(let request, _): waiting.removeAll { $0.request == request }
                case .forget(let name): held[name] = nil
                }
            }
        }

        mutating func deliver(at index: Int, isAnswered: Bool) {
            let (ticket, command) = commands.remove(at: index)
            late.append(command)
            let answer = isAnswered ? state.apply(command) : nil
            perform { $0.answered(ticket: ticket, answer) }
        }
    }

    @Test("after lost, late and repeated commands, the cluster has exactly the held names", .proves("unique-3"))
    func againstTheState() {
        var random = TestRandom.seeded()
        for _ in 0..<40 {
            var run = Run()
            _ = run.state.apply(.join(NodeID(1), process: 1, leaseNanoseconds: 1_000_000_000))
            run.perform { $0.setEpoch(1) }
            for request: UInt64 in 1...150 { step(&run, request, &random) }
            run.perform { $0.retry() }
            while !run.commands.isEmpty {
                run.deliver(at: 0, isAnswered: true)
                run.perform { $0.retry() }
            }
            for command in run.late { _ = run.state.apply(command) }
            #expect(run.waiting.isEmpty)
            #expect(run.state.names.mapValues(\.token) == run.held)
        }
    }

    private func step(_ run: inout Run, _ request: UInt64, _ random: inout TestRandom) {
        let name = clusterName("\(random.below(3))")
        let address = [UInt8(random.below(2))]
        switch random.below(10) {
        case 0, 1:
            run.waiting.append((request, name))
            run.perform { request.isMultiple(of: 4) ? $0.release(name, request) : $0.register(name, address, request) }
        case 2 where !run.waiting.isEmpty:
            let given = run.waiting.remove(at: random.below(run.waiting.count))
            run.perform { $0.abandon(given.request, given.name) }
        case 3: if let token = run.held[name] { run.perform { $0.actorEnded(name, token: token) } }
        case 4: run.perform { $0.retry() }
        case 5 where !run.late.isEmpty:
            _ = run.state.apply(run.late[run.late.count - 1 - random.below(min(3, run.late.count))])
        default:
            if !run.commands.isEmpty {
                run.deliver(at: random.below(run.commands.count), isAnswered: random.below(3) > 0)
            }
        }
    }
}
