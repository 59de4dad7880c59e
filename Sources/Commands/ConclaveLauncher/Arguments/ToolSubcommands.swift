import ConclaveNet

/// The options and help of the subcommands that only `conclave` runs. `ConclaveCommand` interprets their values.
enum ToolSubcommands {
    static let simulateOptions = [
        OptionSpec(name: "--seed", placeholder: "S", help: "the first seed (default 0)"),
        OptionSpec(name: "--runs", placeholder: "N", help: "number of seeds (default 100); 0: until Ctrl-C"),
        OptionSpec(name: "--minutes", placeholder: "M", help: "simulated minutes under faults in each run (default 1)"),
        OptionSpec(name: "--nodes", short: "-n", placeholder: "N", help: "number of servers, 1 to 9 (default 3)"),
        OptionSpec(
            name: "--profile",
            placeholder: "NAME",
            help: "calm, net, disk, operators, slow, deploy, overload or all (default all)"
        ),
        OptionSpec(
            name: "--workload",
            placeholder: "NAME",
            help: "store (default), register (Raft alone), actors or durable"
        ),
        OptionSpec(name: "--twice", help: "run each seed twice; fail if the steps differ"),
        OptionSpec(name: "--plan", placeholder: "FILE", help: "use the faults in FILE instead of those of the seed"),
        OptionSpec(name: "--story", help: "tell the first seed's faults, votes and leaders; makes --runs default to 1"),
        OptionSpec(name: "--scenario", placeholder: "FILE", help: "run the scenario of an earlier failure"),
        OptionSpec(name: "--planted", help: "plant known bugs, and print how many seeds it takes to catch each"),
        OptionSpec(
            name: "--scenarios",
            placeholder: "DIR",
            help: "directory for the scenarios of planted bugs (default ./conclave-planted)"
        ),
    ]

    static let simulateNotes = """
        Each seed simulates a cluster of real servers under virtual time. Clients read and write while the network and
        the disks fail as the profile says. Then all faults are repaired, and a write must succeed. The clients'
        histories must be linearizable. The same seed always takes the same steps, on any machine.

        profiles: calm   no faults
                  net    messages that are lost, duplicated, late or out of order; links that are slow, closed or cut in
                         one or both directions; network partitions; paused machines; wrong clocks
                  disk   killed processes; power failures that lose unsynced data; failing syncs and writes; disks that
                         are slow, hang, are full, flip a bit, write to the wrong place or lose synced data
                  all    both, and servers that are wiped, replaced, demoted for a while or asked to lead; every third
                         seed has the profile operators, slow or deploy, except in the workload actors
                  operators
                         a cluster is founded, grown, shrunk, moved, restored and recovered as the manual says, and its
                         servers are replaced; faults aim at the middle of each procedure
                  slow   like operators, with syncs of up to 1 s or round trips of 200 ms that are never repaired
                  deploy the servers of an actor cluster are stopped gracefully and restarted, also on slow disks and
                         across cut links; this profile has its own workload
                  overload
                         callers that time out and retry overload a durable key, a pool or a RaftClient, which must
                         keep answering; this profile has its own workload and length

        The run ends at the first seed that fails. Its faults are reduced to those that are needed, and written to a
        scenario file, with a trace and, if the history is not linearizable, an HTML timeline. --scenario runs this file
        again and writes a new trace and timeline next to it. Its exit code is that of the failure.

        A plan has lines such as '1000 ms kill 1' or '2 s isolate leader'. All workloads have plans and scenarios. Such
        a file has at most 32 MB and 1 million lines. Pass - to read it from standard input. The verdict lists each
        fault of the plan that was skipped, because it was impossible or no cluster could survive it. The run is then
        undecided. So is a plan without a fault, a run without an answer, and a run that Ctrl-C cuts short.

        With --planted, known bugs of real implementations are planted in the servers, one at a time. The table shows
        how many seeds it took to catch each bug, which checker caught it, and how many lines its scenario has. The exit
        code is 2 if a bug is not caught within its bound, or if its scenario fails to reproduce it or has more than 60
        lines. Each scenario is written to a file, even if you stop the run with Ctrl-C.

        Exit codes: 0 all seeds passed, 2 a guarantee was violated, 3 no progress after the faults were repaired,
        4 undecided, 70 the simulation itself failed, 65 a file is not a scenario or plan, 74 a file cannot be read or
        written.
        """

    static let tortureOptions = [
        OptionSpec(name: "--seconds", placeholder: "N", help: "length of the fault plan, 2 to 7200 (default 60)"),
        OptionSpec(name: "--nodes", short: "-n", placeholder: "N", help: "number of servers, 3 to 9 (default 5)"),
        OptionSpec(name: "--clients", placeholder: "N", help: "number of clients, 1 to 128 (default 16)"),
        OptionSpec(name: "--seed", placeholder: "S", help: "selects the fault plan (default: a random one)"),
        OptionSpec(name: "--faults", placeholder: "LIST", help: "comma-separated faults, or 'none' (default: all)"),
        OptionSpec(
            name: "--plan",
            placeholder: "FILE",
            help: "inject these faults, in lines such as '2 s kill leader'"
        ),
        OptionSpec(
            name: "--replacements",
            placeholder: "LIST",
            help: "how to replace servers (default: all styles; with --plan: new-id)"
        ),
        OptionSpec(
            name: "--allowed-gap",
            placeholder: "N",
            help: "seconds that writes may fail while no fault is active (default 3)"
        ),
        LinkEncryption.specification(default: .off),
        OptionSpec(
            name: "--output",
            placeholder: "DIR",
            help: "where runs keep their files (default ./conclave-torture)"
        ),
    ]

    static let tortureNotes = """
        Starts a cluster of its own on free ports, and injects one fault after another while clients use registers,
        counters and lists. Checks that their history is linearizable, that no acknowledged write is lost, and that all
        servers recover from each fault and end with the same state.

          kill         kill a minority of the servers or all of them, and restart them
          pause        stop a minority with SIGSTOP, and resume it
          partition    cut the links between two groups; sometimes one server still reaches both
          one-way      cut only the links from one server, or only those to it
          slow         delay all messages to and from some servers
          thin         limit the bandwidth to and from some servers, and write a large value
          disk         kill a server, leave a torn write or a flipped bit in its log, and restart it
          membership   replace a server by an empty one; sometimes kill the leader meanwhile
          clock        give one server a wrong time of day, and let it lead; the machine's clock stays

        Replacements use the styles of --replacements in turn:

          new-id       add a server with a new id, and then remove the old one
          same-id      remove the server, and then add one with its id and its address
          new-address  remove the server, and then add one with its id at another address

        The same seed and options repeat the plan, but not the timing of the processes. A run ends at the first
        violation. Ctrl-C ends the current fault and judges what was recorded; a second Ctrl-C skips the final checks.
        An interrupted run is undecided at best. So is a plan that has no fault, or a line without effect.

        Exit codes: 0 passed, 1 a server failed, 2 violation, 3 unavailable without a fault, 4 undecided.
        """

    static let checkOptions = [
        OptionSpec(name: "--timeline", placeholder: "FILE", help: "draw the violation (or a key's history) as HTML")
    ]

    static let checkNotes = """
        Checks whether a recorded history is linearizable. The first line of FILE decides the format. FILE may be - for
        standard input. It has at most 8 GB, 1 MB in a line, and 10 million operations under one header.

        Conclave's format, which 'conclave torture' writes, has one JSON object per line:
          {"conclave-history":1,"model":"register"}
          {"client":3,"key":"x","invoked":120,"call":"write 5","returned":150,"answer":"done"}
        Times are whole numbers from one clock. If "returned" is null, the outcome is unknown. If only "answer" is null,
        the call had no effect. Another header starts a section with other keys. The models, calls and answers are:
          register   read: value V     write V: done     delete: done     cas OLD NEW: swapped true, swapped false
          counter    read: N           add N: the new number
          list       read: elements V V…                 append V: count N
        V is - for no value and % for an empty one. Write spaces, % and bytes outside of ASCII as %20, %25 and so on.

        Histories of Jepsen and Porcupine are lists of events with :read, :write, :cas, :get, :put or :append:
          {:process 3, :type :invoke, :f :write, :value 5}
          INFO  jepsen.util - 3  :ok  :write  5

        A history is undecided if no answered read follows an answered write, and no other answer shows a call's effect.

        Exit codes: 0 linearizable, 2 not linearizable, 4 undecided, 65 FILE is invalid, 74 a file cannot be read or
        written.
        """

    static let inspectOptions = [
        OptionSpec(name: "--port", short: "-p", placeholder: "PORT", help: "the inspector's port (default 7080)"),
        OptionSpec(name: "--host", short: "-h", placeholder: "HOST", help: "the host to ask (default 127.0.0.1)"),
        OptionSpec(name: "--url", placeholder: "URL", help: "the inspector's http:// address behind a proxy"),
        OptionSpec(name: "--password-file", placeholder: "FILE", help: "file with the inspector's password"),
        OptionSpec(name: "--search", placeholder: "TEXT", help: "for actors: those with TEXT in their path or type"),
        OptionSpec(
            name: "--sort",
            placeholder: "BY",
            help: "for actors: trouble, mailbox, rate, restarts, failures, name"
        ),
        OptionSpec(name: "--library", help: "for actors: also those of Conclave itself"),
        OptionSpec(name: "--limit", placeholder: "N", help: "rows of a page, 1 to 1000 (default 100)"),
        OptionSpec(name: "--after", placeholder: "NEXT", help: "continue a list; the previous page names NEXT"),
        OptionSpec(
            name: "--where",
            placeholder: "TEST",
            help: "for keys, count, export: such as step=charging or 'total>100'; up to 8",
            isRepeatable: true
        ),
        OptionSpec(name: "--idle", placeholder: "TIME", help: "for keys and count: no turn for this long, such as 1h"),
        OptionSpec(name: "--by", placeholder: "FIELD", help: "for count: such as step or address.city"),
        OptionSpec(name: "--all", help: "for keys: print all pages"),
        OptionSpec(name: "--job", help: "for keys, show, get, replace, remove: KIND is the kind of a job"),
        OptionSpec(name: "--revision", placeholder: "REV", help: "for replace, delete: the one that was read"),
        OptionSpec(name: "--through", placeholder: "ID", help: "for drop: the last message to remove"),
        OptionSpec(name: "--request-id", placeholder: "ID", help: "a change acts once for its id (default: new)"),
        OptionSpec(name: "--csv", help: "for export: write CSV for a spreadsheet"),
        OptionSpec(name: "--semicolons", help: "for export: CSV with semicolons and decimal commas"),
        OptionSpec(name: "--raw", help: "for export --csv: no apostrophes, for a database's loader"),
        OptionSpec(name: "--position", placeholder: "FILE", help: "for export: only the changes since FILE was saved"),
        OptionSpec(name: "--begin", help: "for export --position: all states, and the first position"),
        OptionSpec(name: "--replace", help: "for import: keys that have a state may get another"),
        OptionSpec(name: "--partial", help: "for import: take an export that lacks its last line"),
        OptionSpec(name: "--dry-run", help: "for a change: only print its plan"),
        OptionSpec(name: "--plan", placeholder: "ID", help: "for a change: refuse any other plan than this one"),
        OptionSpec(name: "--force", help: "for messages, remove, import, migrate, backup, restore: override a refusal"),
        OptionSpec(name: "--name", placeholder: "NAME", help: "for restore: the name of the new cluster"),
        OptionSpec(name: "--id", placeholder: "N", help: "for restore: the id of its server (default 1)"),
        OptionSpec(name: "--json", help: "print the inspector's JSON"),
    ]

    static let inspectNotes = """
        Asks a program that has called Inspector.start. WHAT is one of:

          (nothing)             a summary, and what needs you
          actors [ID]           the supervision tree, or the part below one actor
          history               turns, failures and latency of the last five minutes, and the memory
          cluster               servers, the leader and singletons
          kinds                 the kinds of durable actors and jobs, and each server's share of the keys
          keys KIND [PREFIX]    the keys of a kind, or those that match --where and --idle
          count KIND [PREFIX]   how many keys match, in all or for each value of --by
          show KIND KEY         the state, last turn, last error, timers, inbox and jobs of one key
          set-aside             messages that failed too often
          jobs                  jobs with three or more failed attempts
          jobs KIND KEY         all jobs that one key has started
          get KIND KEY          a state with its revision, to edit for replace
          messages KIND KEY [FILE]
                                a key's messages that wait or were set aside, as lines of JSON
          export KIND [FILE]    the states of a kind at one moment, as JSON Lines or CSV
          backup FILE           save all data of the cluster
          restore FILE DIR      fill an empty directory from a backup; it needs no inspector

        These need 'allowsChanges: true':

          retry ID              put a message back into its inbox
          discard ID            remove a message for good
          retry KIND KEY        end a job's pause
          cancel KIND KEY       cancel a job
          send KIND KEY JSON    send a message, such as '{"pay":{"cents":5}}', and print its answers
          replace KIND KEY JSON replace a state by what get has printed, or by a bare state with --revision
          delete KIND KEY       remove a key's state, timers and jobs
          drop KIND KEY         remove a key's messages that wait or were set aside
          remove KIND           remove a kind that no server runs
          import KIND FILE      store all states of an export, or none
          export … --begin      follow the kind from now on
          migrate KIND          bring all states to the current version; this ends rollbacks

        An inspector without a password shows no keys, states or messages, and changes nothing. For one with a
        password, pass --password-file, or name that file in CONCLAVE_INSPECTOR_PASSWORD_FILE.

        For JSON, you may also pass @FILE. For JSON or FILE, - is standard input or output. Hints go to
        standard error. Put -- before a key that begins with a dash.

        Exit codes: 0 done, 1 refused, with the reason, 4 a change may or may not have been made, 64 invalid
        arguments, 65 a file is damaged or not text, 69 no inspector answers, or it cannot do this now,
        74 the output or a file cannot be written or read.
        Without a majority, all but actors and history exit with 69. The summary and cluster still print.
        """
}
