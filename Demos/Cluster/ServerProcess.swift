import ConclaveCluster
import ConclaveDemoSupport

/// A server as the demo sees it: a child process that answers each order.
struct ServerProcess {
    let id: NodeID
    let process: ChildProcess

    init(_ id: NodeID) throws {
        self.id = id
        process = try ChildProcess(server: id.rawValue)
    }

    @discardableResult
    func order<Answer: Decodable>(_ order: Order, answer: Answer.Type = Done.self) throws -> Answer {
        try process.send(order)
        return try process.receive(answer)
    }
}
