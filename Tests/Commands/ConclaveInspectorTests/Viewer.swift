import Conclave
import ConclaveHTTP
import ConclaveSimulation
import Foundation
import Testing

@testable import ConclaveInspector

/// Sends requests to an inspector in a simulation, without sockets.
struct Viewer: Sendable {
    let simulation: Simulation
    let program: InspectedProgram

    func send(_ target: String, method: String = "GET", body: String = "") throws -> HTTPResponse {
        var parser = HTTPParser()
        var request = try #require(
            try parser.append(Array("\(method) \(target) HTTP/1.1\r\nHost: localhost\r\n\r\n".utf8))
        )
        request.bodyBytes = Array(body.utf8)
        let question: Question
        do {
            question = try Question(request, isFromLoopback: true, password: nil, allowsChanges: program.allowsChanges)
        } catch {
            return error.response
        }
        return try simulation.run { await program.response(to: question) }
    }

    /// Asks all questions at the same time, and returns the responses in the order of their status.
    func sendTogether(_ questions: [Question]) throws -> [HTTPResponse] {
        try simulation.run {
            await withTaskGroup(of: HTTPResponse.self) { group in
                for question in questions { group.addTask { await program.response(to: question) } }
                var responses: [HTTPResponse] = []
                for await response in group { responses.append(response) }
                return responses.sorted { $0.status < $1.status }
            }
        }
    }

    func code(_ target: String, method: String = "GET") throws -> Int? {
        Int(try send(target, method: method).status.prefix(3))
    }

    func get<Report: Decodable>(_ target: String, as type: Report.Type = Report.self) throws -> Report {
        let response = try send(target)
        try #require(response.status == "200 OK", "\(response)")
        return try JSONDecoder().decode(type, from: Data((response.body ?? "").utf8))
    }
}

extension InspectedProgram {
    static func start(in system: ActorSystem, cluster: ActorCluster? = nil) throws -> Self {
        try ActorOrigin.library.marking {
            try system.spawnSupervisor("inspector") {
                try Self(cluster: cluster, allowsChanges: true, isSimulated: true, under: $0)
            }.children
        }
    }
}
