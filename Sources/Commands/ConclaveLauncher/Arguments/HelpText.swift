import ConclaveProgram
import ConclaveStoreNode
import ConclaveText

enum HelpText {
    static var overview: String {
        let subcommands = ProgramSubcommand.allCases.map { "  \(padded($0.rawValue, to: 12))\($0.summary)" }.joined(
            separator: "\n"
        )
        return """
            conclave \(conclaveVersion): a replicated key-value store made of actors, for Redis clients (no Lua)

            usage: conclave <subcommand> [options]

            \(subcommands)

            conclave <subcommand> --help   show the options of a subcommand
            conclave --version             print the version

            The exit code is 74 if the output cannot be written; 'cluster' and 'node' continue to run.

            To start:
              conclave cluster                              three servers, on ports 7001 to 7003
              conclave client -p 7001 SET greeting hello    in another terminal
              conclave client -p 7002 GET greeting
            """
    }

    static func text(for subcommand: ProgramSubcommand) -> String {
        let width = (subcommand.options.map(\.synopsis.count).max() ?? 0) + 2
        let options = subcommand.options.map { "  \(padded($0.synopsis, to: width))\($0.help)" }.joined(separator: "\n")
        return "usage: \(subcommand.usage)\n\n\(options)\n\n\(notes(for: subcommand))"
    }

    private static func notes(for subcommand: ProgramSubcommand) -> String {
        switch subcommand {
        case .cluster: clusterNotes
        case .node: nodeNotes
        case .client: clientNotes
        case .sim: ToolSubcommands.simulateNotes
        case .torture: ToolSubcommands.tortureNotes
        case .check: ToolSubcommands.checkNotes
        case .status, .health, .hash: questionNotes
        case .members: memberNotes
        case .add: addNotes
        case .change: changeNotes
        case .remove, .promote, .demote, .transfer: orderNotes
        case .snapshot: snapshotNotes
        case .recover: recoverNotes
        case .inspect: ToolSubcommands.inspectNotes
        case .completion: completionNotes
        }
    }

    private static let clusterNotes = """
        Starts N servers, each in its own process, and restarts a server that crashes. Each server keeps its data, pid
        and log in DIR/node-<id>/. Ctrl-C stops all servers; a second Ctrl-C kills them. Run the same command again to
        resume with the same data.

        If a server has lost its data, the launcher prints the commands that bring it back. With --replace 3, it does
        that itself: it removes server 3, sets its data aside, and adds it again as a voter. It replaces only a server
        that has no data, refuses its data as damaged, or has the data of another cluster.

        A live page shows the servers, their logs and their elections, usually at http://127.0.0.1:7080/. With --faults
        it has buttons and guided stories that break the cluster. Do not use --faults for data that you need.

        With nohup, the cluster keeps running after the terminal closes. If the output goes to a full disk, lines
        are lost but the cluster keeps running. If the program that reads the output exits, the cluster stops with exit
        code 74.

        If the conclave program is replaced while it runs, restarted servers run the new version, and the output says
        so. To upgrade the launcher too, stop it and run the command again.

        \(AccessOptions.notes)

        \(ResourceOptions.notes)
        By default the servers share three quarters of the machine's memory, or the container's limit, in equal parts.

        \(timeNotes)

        \(leaseNotes)
        """

    private static let timeNotes = """
        A follower that gets no message from the leader starts an election after one to two times --election-timeout. A
        leader that gets no reply from a majority for --election-timeout steps down. The timeout must be at least 1.5
        round trips, and longer than any server pause. With 250 ms in each direction, use --heartbeat 500.
        Start all servers with the same values: they log a warning if the values contradict each other.
        """

    private static let leaseNotes = """
        With --lease-reads 5, a leader that was recently in contact with a majority answers reads without asking the
        other servers. This is faster, but safe only if no server's clock runs more than 5 percent slower than
        another's, and if no clock stops while the others run, as when a machine is suspended. Otherwise an old leader
        may return overwritten values. Start either all servers with this option or none. Stop all servers before you
        change it or the timing options. A failed leader is replaced only after its lease has expired. During a
        leadership transfer, reads ask a majority.
        """

    private static let nodeNotes = """
        To start three servers by hand, run each of these in its own terminal:

          PEERS=1=127.0.0.1:7101,2=127.0.0.1:7102,3=127.0.0.1:7103
          conclave node --id 1 --peers $PEERS --client-port 7001 --data ./by-hand/node-1
          conclave node --id 2 --peers $PEERS --client-port 7002 --data ./by-hand/node-2
          conclave node --id 3 --peers $PEERS --client-port 7003 --data ./by-hand/node-3

        A new cluster starts once all three are up. A server without data waits for this, because it cannot know whether
        the cluster is new or its own data is lost. With --new-cluster a majority is enough. Use it only for the first
        start. A single server needs it for its first start, because no other server can confirm that the cluster is
        new.

        With --json, standard output has one object per line:
          {"event":"ready","id":1,"clientPort":7001,"peerPort":7101}        the server listens
          {"event":"role","id":1,"role":"leader","term":3,"leader":1}       on each change
          {"event":"quarantined","id":1,"firstEntry":12,"lastEntry":40}     these entries of its log are damaged
          {"event":"repaired","id":1}                                       the log is complete again
          {"event":"data-lost","id":1,"message":"…"}                        it exits: its data is lost or damaged
          {"event":"error","id":1,"message":"…"}                            another problem that needs an operator
        The human-readable log goes to standard error. Exit codes: 0 stopped by SIGTERM or SIGINT, 64 wrong arguments,
        65 data that is corrupt or from another cluster, 69 a port is in use, 74 a file cannot be read or written.

        A server that finds its log damaged starts in quarantine and logs this. It does not campaign, votes only as it
        could with an intact log, and gets the damaged entries from the leader. INFO shows raft_quarantined:1 until it
        has them. If no other server can repair it, it exits with code 65 and says what to do. If the disk has silently
        lost the last writes, or the directory is an older copy, the leader notices and repairs the server in the same
        way. Only a leader that has not failed since then can notice: never start a server from a copy of its
        directory. An incomplete batch at the end of the log, left by a crash, was never acknowledged and is discarded.

        A leader that finds its snapshot damaged when it sends it to another server logs this and takes a new one.

        A full disk does not stop a server: it accepts only reads and deletions (-MISCONF otherwise) until there is
        space. If it cannot store anything, the leader answers these requests for it. 'conclave health' reports this.

        \(AccessOptions.notes)

        \(connectionNotes)

        \(ResourceOptions.notes)
        By default a server may use three quarters of the machine's memory divided by the number of servers on its
        host in --peers, but no more than its container, service or ulimit allows. If several servers share a container,
        pass --memory.

        Servers can talk to servers of the previous and the next release. To upgrade a cluster without downtime, restart
        one server at a time, and continue when 'conclave health' reports that all servers are healthy.

        \(timeNotes)

        \(leaseNotes)
        """

    private static let connectionNotes = """
        A server accepts at most 10,000 clients at a time, fewer if the hard limit of open files (ulimit -Hn) is too
        low. Extra clients get "-ERR max number of clients reached". A client that stops responding without closing its
        connection, as after a power failure, is disconnected after two minutes, or about 15 minutes if a reply is being
        sent to it.

        When a client closes its connection, or only its sending side, the commands that have arrived are executed.
        On SIGTERM a server executes the commands that have arrived, for at most one second.

        While a client does not read its replies, its further commands are not executed. The server receives up to 64 MB
        of them, or 1/32 of --memory if that is less. A client that sends longer pipelines must read replies while it
        sends. A reply with more than 512 MB of different values is an error. If the pipelines of all clients exceed
        1/8 of --memory, clients wait. If their unfinished commands and transactions do, clients with long ones are
        disconnected, and each is logged.

        A connection that sends HTTP to the client port is closed, because a web page could otherwise run commands. This
        is logged at most once a minute.
        """

    private static let questionNotes = """
        Without --endpoints and --port, asks all members of the cluster that has a server on port 7001, 7002 or 7003,
        all at the same time. A server that does not answer within 3 s (hash: 15 s) gets a row that says so. So does
        a server of another cluster on one of these ports.
        For 'health', each server checks that it reaches the leader, has caught up, and can keep a write.
        Exit codes: 0 all servers are healthy; 1 a server does not answer, knows no leader, reports another error, has
        a different state or is in another cluster; 69 no server answers.
        """

    private static let memberNotes = """
        Without --endpoints and --port, asks the servers on ports 7001, 7002 and 7003. One answer is enough; one from a
        server that knows a leader is preferred. Exit codes: 0 the members are printed, 69 no server answers within 3 s.
        """

    private static let orderNotes = """
        Ask any server; it forwards the request to the leader. Exit codes: 0 done, 1 refused, with the reason, 4
        unknown: the request was sent but not answered, so check with 'conclave status' before you repeat it; 69 no
        server answers.
        """

    private static let snapshotNotes = """
        With 'save FILE', downloads a backup from the first server that delivers one. It contains every write
        acknowledged before the command began, so a majority of the servers must be running. FILE is replaced only when
        the backup is complete and checked. To use it: conclave cluster --restore FILE --data EMPTY-DIR
        Exit codes: 0 saved, 1 no server could make a backup, 69 no server answers, 74 FILE cannot be written.

        With 'status FILE', reads a whole backup and checks its checksums. It needs no server, and also takes the backup
        of an ActorCluster or a RaftNode. Exit codes: 0 intact, 65 damaged or not a backup, 74 FILE cannot be read.

        Without a file, the command makes no backup and only shortens the logs.
        Each server takes its own snapshot. Without --endpoints and --port, asks all members of the cluster that has a
        server on port 7001, 7002 or 7003, all at the same time, and waits for up to 60 s. Exit codes: 0 all servers are
        done, 1 a server failed or did not answer, 69 no server answers.
        """

    private static let recoverNotes = """
        For a cluster that has permanently lost a majority of its servers and therefore cannot elect a leader. Choose
        the server with the newest log: the highest LAST TERM in 'conclave status', and among those the highest LAST
        INDEX. Stop it. Its data becomes a new cluster with one member. For a stopped server, this command prints both
        numbers before it asks for confirmation.

        Data that only the lost servers had is lost, even if clients were told that it was written. Writes whose outcome
        was unknown may have been applied. The old data is kept, and the command says where.

        The command looks at the directories beside DIR, and asks the servers that still run. Without --force, it
        refuses if a majority is intact, or if another server has a newer log. With --restore, it also asks the servers
        that the backup lists, and refuses if they run without the server of --id.

        The new cluster has another id and refuses servers of the old one. Empty these servers and add them again; the
        command prints how. Never start them with their old data: a majority of them would continue the old cluster.

        It also keeps what is left of the damaged log of a cluster's only server. DIR may belong to the store, to an
        ActorCluster or to a RaftNode. A program's cluster gets a new name only if the remaining data shows other
        servers. Otherwise it keeps its id and refuses no old server, so first wipe any that the lost writes had added.

        Exit codes: 0 done, 64 not confirmed or not forced, 65 the data cannot be used, 69 the server is running, 74 a
        file cannot be read or written.
        """

    private static let changeNotes = """
        Either all of the changes are made or none. During the change, a decision needs a majority of the old voters and
        a majority of the new ones. This example replaces 1 and 2 with servers 4 and 5, which were added with --learner:

          conclave change promote 4 promote 5 remove 1 remove 2

        The command waits until learners that are promoted have caught up.

        \(orderNotes)
        """

    private static let addNotes = """
        The server becomes a learner, which gets all data but has no vote. It becomes a voter when it has caught up, or
        with --learner, when you run 'conclave promote'. Start the server first, with 'conclave node --join':

          conclave node --id 4 --join 127.0.0.1:7001 --client-port 7004 --peer-port 7104 --data ./by-hand/node-4
          conclave add 4 127.0.0.1:7104

        Exit codes: 0 added, 1 refused, with the reason, 4 unknown, 69 no server answers.
        """

    private static let completionNotes = """
        Add the line for your shell to its startup file:

          eval "$(conclave completion bash)"    # ~/.bashrc
          eval "$(conclave completion zsh)"     # ~/.zshrc, after compinit
          conclave completion fish | source     # ~/.config/fish/config.fish
        """

    private static let clientNotes = """
        With a command: sends it and prints the reply.
        Without a command: shows a prompt, or reads one command per line if standard input is not a terminal.
        All options come before the command. SUBSCRIBE and PSUBSCRIBE print messages until Ctrl-C, but not in a script.
        Exit codes: 0 done, 1 a reply is an error, or a line or a transaction was not applied; 4 unknown: a write was
        sent, and it may or may not be applied; 69 no server answers.
        """
}
