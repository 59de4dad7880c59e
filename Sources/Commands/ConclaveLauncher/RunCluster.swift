import ConclaveNet
package import ConclaveProgram
import ConclaveRaft
import ConclaveStoreNode
import ConclaveSystem
import Dispatch
import RaftCore

package func runCluster(_ options: ClusterOptions) async throws -> ExitCode {
    do throws(CommandFailure) {
        CurrentProcess.sealInheritedDescriptors()
        for warning in options.access.warnings { StandardStreams.writeError("conclave: warning: \(warning)\n") }
        if options.access.encryption == .required { try options.access.requireLibrary() }
        if let file = options.restoreFile {
            let index = try ClusterDirectory.restore(file, options)
            StandardStreams.writeError(
                "conclave: restored \(file), up to entry \(index.rawValue). From now on, start without --restore\n"
            )
        }
        let directory = try ClusterDirectory(path: options.dataDirectory, nodes: options.nodes)
        if let notice = directory.notice { StandardStreams.writeError("conclave: \(notice)\n") }
        var plan = ClusterPlan(options, clusterID: directory.clusterID)
        if plan.resources.memoryBytes == nil {
            // The servers inherit the launcher's memory limit, so they have to share it.
            plan.resources.memoryBytes = AvailableMemory.current.share(ofServers: options.nodes, isLimitShared: true)
        }
        plan.isNewCluster = directory.isNewCluster
        let present = plan.servers.first { !directory.serversWithoutData.contains(Int($0.id.rawValue)) }
        for id in directory.serversWithoutData { plan.servers[id - 1].joins = present?.clientPort }
        try PortCheck.requireFree(plan)
        for server in plan.servers { try makeDataDirectory(server.directory) }
        if let notice = unoptimizedBuildNotice { StandardStreams.writeError("conclave: \(notice)\n") }
        let code = try await ClusterShell(plan, options: options, directory).run()
        // Keeps the directory locked until here, because servers were writing to it.
        withExtendedLifetime(directory) {}
        return code
    } catch {
        if options.json { StandardStreams.writeOutput(Announcement.error(error.message).jsonLine! + "\n") }
        throw error
    }
}
