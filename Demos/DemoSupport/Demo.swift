// Shared by all demos: arguments, and checks that end a demo with an error.

import Foundation

/// A demo program.
public struct Demo {
    /// The value of each option.
    public private(set) var numbers: [String: Int]
    /// The value of each option with a text that was given.
    public private(set) var texts: [String: String] = [:]

    /// Reads the program's arguments. Ends the program after `--help`, and with exit code 2 after wrong arguments.
    ///
    /// - Parameters:
    ///   - name: the program's name without `demo-`.
    ///   - about: what the demo shows. Printed first.
    ///   - options: options with a positive number, and their defaults: `["jobs": 10]` for `--jobs 10`.
    ///   - hidden: options that the program uses to relaunch itself. They suppress `about`.
    ///   - texts: options with a text, and their placeholders: `["data": "DIR"]` for `--data DIR`.
    public init(
        _ name: String,
        about: String,
        options: [String: Int] = [:],
        hidden: [String: Int] = [:],
        texts: KeyValuePairs<String, String> = [:]
    ) {
        numbers = options.merging(hidden) { shown, _ in shown }
        var isHidden = false
        let flags = options.sorted { $0.key < $1.key }.map { "[--\($0.key) \($0.value)]" }
        let usage = (["usage: demo-\(name)"] + flags + texts.map { "[--\($0) \($1)]" }).joined(separator: " ")
        var arguments = CommandLine.arguments.dropFirst()
        while let argument = arguments.popFirst() {
            if argument == "--help" || argument == "-h" {
                print(about, "", usage, separator: "\n")
                exit(0)
            }
            let option = String(argument.dropFirst(2))
            if texts.contains(where: { "--" + $0.key == argument }), let text = arguments.popFirst() {
                self.texts[option] = text
                continue
            }
            guard argument.hasPrefix("--"), numbers[option] != nil, let text = arguments.popFirst(),
                let number = Int(text), number > 0
            else {
                FileHandle.standardError.write(Data("\(usage)\n".utf8))
                exit(2)
            }
            numbers[option] = number
            if hidden[option] != nil { isHidden = true }
        }
        if !isHidden { print(about) }
    }

    /// Starts a part of the demo with a title.
    public func part(_ title: String) {
        print("\n== \(title)")
        fflush(nil)  // otherwise a pipe shows everything only at the end
    }

    /// Prints the result of a check. If it does not hold, ends the program with exit code 1.
    public func expect(_ holds: Bool, _ what: String) {
        print("   \(holds ? "✓" : "✗") \(what)")
        if !holds { exit(1) }
    }
}

extension Duration {
    /// Milliseconds, such as `1.5 ms`.
    public var text: String {
        let (seconds, attoseconds) = components
        return String(format: "%.1f ms", Double(seconds) * 1_000 + Double(attoseconds) / 1e15)
    }
}
