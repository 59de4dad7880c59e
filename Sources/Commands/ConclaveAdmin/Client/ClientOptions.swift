package import ConclaveNet

package struct ClientOptions: Equatable {
    package var host: String
    package var port: UInt16
    package var resp3: Bool
    package var timeoutSeconds: Int
    package var password: Secret?
    /// What may be wrong with the file of the password.
    package var warning: String?
    /// The command with its arguments. Empty for a prompt, or to read commands from standard input.
    /// The server gets the `exactBytes` of each word.
    package var command: [String]

    package init(
        host: String = "127.0.0.1",
        port: UInt16 = 7001,
        resp3: Bool = false,
        timeoutSeconds: Int = 60,
        password: Secret? = nil,
        command: [String] = []
    ) {
        self.host = host
        self.port = port
        self.resp3 = resp3
        self.timeoutSeconds = timeoutSeconds
        self.password = password
        self.command = command
    }
}
