import ConclaveAdmin
import ConclaveStoreNode
import ConclaveText

extension ClientOptions {
    init(_ arguments: ScannedArguments) throws(UsageError) {
        self.init()
        host = arguments.values["--host"]?.trimmed ?? host
        port = try arguments.integer("--port", in: portRange).map(UInt16.init) ?? port
        resp3 = arguments.has("--resp3")
        let passwordFile = try SecretFile("--password-file", in: arguments)
        password = passwordFile?.secret
        warning = passwordFile?.warning
        command = arguments.words
    }
}
