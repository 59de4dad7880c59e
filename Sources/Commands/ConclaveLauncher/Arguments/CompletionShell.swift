/// A shell that `conclave completion` supports. Its script completes subcommands at both levels, options and file
/// names.
enum CompletionShell: String, CaseIterable {
    case bash, zsh, fish

    init(_ arguments: ScannedArguments) throws(UsageError) {
        guard arguments.words.count == 1, let shell = Self(rawValue: arguments.words[0]) else {
            throw UsageError(message: "name one shell: \(ProgramSubcommand.completion.usage)", subcommand: .completion)
        }
        self = shell
    }

    var script: String {
        switch self {
        case .bash: Self.bashScript
        case .zsh: Self.zshScript
        case .fish: Self.fishScript
        }
    }

    /// Code for bash and zsh that sets `choices`. It reads `subcommand`, the `current` word and its `place`, which is 1
    /// for the subcommand.
    private static var choices: String {
        let cases = ProgramSubcommand.allCases.map { subcommand in
            let options = subcommand.options.map(\.name).joined(separator: " ")
            return
                "        \(subcommand.rawValue)) flags='\(options)' subcommands='\(subcommand.nestedSubcommandList)' ;;"
        }
        return """
                local flags='' subcommands='' choices=''
                case $subcommand in
            \(cases.joined(separator: "\n"))
                esac
                case $place:$current in
                    1:-*) choices='--help --version' ;;
                    1:*) choices='\(ProgramSubcommand.allCases.map(\.rawValue).joined(separator: " "))' ;;
                    "$place":-*) choices=$flags ;;
                    2:*) choices=$subcommands ;;
                esac
            """
    }

    private static var bashScript: String {
        """
        _conclave() {
            local subcommand=${COMP_WORDS[1]} current=${COMP_WORDS[COMP_CWORD]} place=$COMP_CWORD
        \(choices)
            COMPREPLY=($(compgen -W "$choices" -- "$current"))
        }
        complete -o default -F _conclave conclave
        """
    }

    /// Works with `eval`, and as the file `_conclave` in `fpath`.
    private static var zshScript: String {
        """
        #compdef conclave
        _conclave() {
            local subcommand=${words[2]} current=${words[CURRENT]} place=$((CURRENT - 1))
        \(choices)
            compadd -- ${=choices} || _files
        }
        if [[ ${funcstack[1]} == _conclave ]]; then _conclave; else compdef _conclave conclave; fi
        """
    }

    private static var fishScript: String {
        func quoted(_ text: String) -> String { "'\(text.replacing("\\", with: "\\\\").replacing("'", with: "\\'"))'" }
        var rules = ["-n '__conclave_after \"\"' -l help -l version"]
        for subcommand in ProgramSubcommand.allCases {
            let name = subcommand.rawValue
            rules.append("-n '__conclave_after \"\"' -f -a \(name) -d \(quoted(subcommand.summary))")
            if !subcommand.nestedSubcommands.isEmpty {
                rules.append("-n '__conclave_after \(name)' -f -a '\(subcommand.nestedSubcommandList)'")
            }
            for option in subcommand.options {
                let flag = "-l \(option.name.dropFirst(2))\(option.placeholder == nil ? "" : " -r")"
                rules.append("-n '__conclave_after \"\(name)( .*)?\"' \(flag) -d \(quoted(option.help))")
            }
        }
        return """
            function __conclave_after
                set -l words (commandline -opc)
                set -e words[1]
                string match -qr -- "^$argv[1]\\$" "$words"
            end
            \(rules.map { "complete -c conclave \($0)" }.joined(separator: "\n"))
            """
    }
}

extension ProgramSubcommand {
    fileprivate var nestedSubcommandList: String { nestedSubcommands.joined(separator: " ") }
}
