import Conclave
import ConclaveKeyValue
import ConclaveProgram
package import ConclaveRaft
import RaftCore

/// Runs one server until SIGTERM or SIGINT.
///
/// The contract with launchers and users:
/// - It listens only on `options.access.host`, on `options.clientPort` and `options.peerPort`.
/// - With `options.json`, standard output has one line per `NodeEvent`, `NodeProblem` or `ReportRequest`.
///   Human-readable text goes to standard error.
/// - It returns after SIGTERM or SIGINT, when everything is stopped and on disk. A leader first transfers its role. The
///   exit code is then 0. With `--until-stdin-closes`, the end of standard input has the same effect.
/// - It throws `CommandFailure`: `.dataError` for corrupt data or data of another cluster, `.unavailable` for a port in
///   use, `.ioError` for a file that cannot be read or written.
/// - Its files are in `options.dataDirectory`, where the names `pid` and `log` belong to the launcher.
package func runNode(_ options: NodeOptions, probe: (any ServerProbe)?) async throws {
    for warning in options.access.warnings { StandardStreams.log("warning: \(warning)") }
    let signals = StopSignals()
    let (ends, end) = AsyncStream.makeStream(of: ExitReason?.self)
    let received = signals.received
    let (starts, start) = AsyncThrowingStream.makeStream(of: NodeOptions.self)
    let watching = Task {
        for await _ in received {
            start.finish()
            end.yield(nil)
        }
    }
    defer { withExtendedLifetime(signals) { watching.cancel() } }

    options.awaitNames { [options] in start.yield(with: $0.mapError(options.failure(of:))) }
    guard let options = try await starts.first(where: { _ in true }) else { return }
    let system = ActorSystem("node-\(options.id.rawValue)", workers: options.threads)
    let service: KeyValueService
    do {
        service = try startNode(options, in: system, probe: probe) { end.yield($0) }
    } catch {
        await system.shutdown()
        let failure = options.failure(of: error)
        if options.json { options.problem(of: error, failure)?.print(of: options.id) }
        throw failure
    }
    if let notice = unoptimizedBuildNotice { StandardStreams.log(notice) }
    for await reason in ends {
        if reason == nil {
            await service.handOverLeadership(within: .seconds(2))
            await service.finish(within: .seconds(1))
        }
        await system.shutdown()
        guard let reason else { return }
        throw CommandFailure(code: .ioError, message: "server \(options.id.rawValue) stopped: \(reason)")
    }
}
