import ConclaveRaftLog

/// The text as one word of a shell command. Adds quotes only if they are needed.
package func shellWord(_ text: String) -> String { text.shellQuoted }
