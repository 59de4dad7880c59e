import ConclaveAdmin
import ConclaveNet
import ConclaveProgram
import ConclaveRaft
import ConclaveStoreNode
import ConclaveSystem
import Dispatch
import Foundation
import RaftCore

/// The effects of replacing a server of a launcher. `ClusterLauncher` decides their order.
///
/// The new server has the old id and ports, so the same command resumes the cluster afterwards.
struct ServerReplacement: Sendable {
    enum Step: Equatable, Sendable { case remove, add }

    /// The delay before each attempt, so that a viewer can follow the steps.
    private static let pause = DispatchTimeInterval.seconds(3)
    private static let maximumAttempts = 8

    static let smallestCluster = 3

    let server: ServerPlan
    let plan: ClusterPlan

    /// Changes the membership on another thread. `finish` gets nil once the change is committed, or else the reason.
    func perform(_ step: Step, attempt: Int = 1, finish: @escaping @Sendable (String?) -> Void) {
        DispatchQueue(label: "conclave.replacement").asyncAfter(deadline: .now() + Self.pause) {
            let failure = ask(step)
            if failure == nil || attempt == Self.maximumAttempts { return finish(failure) }
            perform(step, attempt: attempt + 1, finish: finish)
        }
    }

    private func ask(_ step: Step) -> String? {
        let id = Int(server.id.rawValue)
        let address = plan.peerAddress(of: server)
        var options = AdminOptions(
            action: step == .add ? .add(id: id, address: address, isLearner: false) : .remove(id: id)
        )
        options.endpoints = plan.servers.filter { $0.id != server.id }.map {
            HostAddress(plan.access.localAddress(port: $0.clientPort))
        }
        options.password = plan.access.password
        do throws(CommandFailure) {
            _ = try runAdmin(options) { _ in }
            return nil
        } catch {
            // A leader gives these answers only if its configuration is committed, so an earlier attempt succeeded.
            let done: AdminRefusal = step == .add ? .alreadyMember : .unknownServer
            return error.cause as? AdminRefusal == done ? nil : error.message
        }
    }

    /// The ids of `--replace`, in a cluster of `nodes` servers.
    static func servers(in arguments: ScannedArguments, of nodes: Int) throws(UsageError) -> [Int] {
        var ids: [Int] = []
        for item in try arguments.list("--replace") ?? [] {
            ids.append(try parseInteger(item, in: 1...nodes, what: "--replace", subcommand: .cluster))
        }
        guard ids.isEmpty || nodes >= smallestCluster else {
            throw UsageError(message: "--replace needs at least \(smallestCluster) servers", subcommand: .cluster)
        }
        return ids
    }

    /// Gives the stopped server an empty directory. The old data is kept until the server is replaced again.
    func setDataAside() throws(CommandFailure) {
        let names = ServerDirectory.dataFiles(in: server.directory)
        let old = "\(server.directory).replaced"
        let looksEmpty = !ClusterDirectory.hasData(server.directory) && !names.contains { $0.hasPrefix("snapshot-") }
        let hasOldData = [old, "\(server.directory)/replaced"].contains { FileManager.default.fileExists(atPath: $0) }
        // After an interrupted replacement, an empty log must not displace the data that was set aside.
        // Otherwise the log is kept, because damage can make it look empty.
        if looksEmpty, names.isEmpty || hasOldData {
            for file in names.map({ "\(server.directory)/\($0)" }) {
                try attempt("remove \(file)", FileSystem.remove(file))
            }
            return try makeDataDirectory(server.directory)
        }
        try? FileManager.default.removeItem(atPath: old)
        do { try FileSystem.rename(server.directory, to: old) } catch { return try moveDataDown() }
        try makeDataDirectory(server.directory)
        try synchronizeDirectory("\(server.directory)/..")
    }

    /// For a directory that cannot be renamed, such as a mount point.
    private func moveDataDown() throws(CommandFailure) {
        let old = "\(server.directory)/replaced"
        try? FileManager.default.removeItem(atPath: old)
        try makeDataDirectory(old)
        for name in ServerDirectory.dataFiles(in: server.directory) {
            let file = "\(server.directory)/\(name)"
            try attempt("rename \(file)", FileSystem.rename(file, to: "\(old)/\(name)"))
        }
        try synchronizeDirectory(server.directory)
    }
}
