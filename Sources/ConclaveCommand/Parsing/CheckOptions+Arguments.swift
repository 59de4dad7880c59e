import ConclaveTorture

extension CheckOptions {
    static let specifications = [
        OptionSpec(name: "--timeline", placeholder: "FILE", help: "draw the violation (or a key's history) as HTML")
    ]

    static let notes = """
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

        Exit codes: 0 linearizable, 2 not linearizable, 4 undecided, 65 FILE is invalid, 74 a file cannot be read or
        written.
        """

    init(_ arguments: ScannedArguments) throws(UsageError) {
        guard arguments.words.count == 1 else {
            throw UsageError(message: "'check' needs one file: \(Verb.check.usage)", verb: .check)
        }
        self.init(file: arguments.words[0], timelineFile: arguments.values["--timeline"])
    }
}
