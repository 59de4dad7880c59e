import ConclaveRedisClient
import ConclaveStoreNode

extension ClientOptions {
    init(_ arguments: ScannedArguments) throws(UsageError) {
        self.init()
        host = arguments.values["--host"] ?? host
        port = try arguments.integer("--port", in: portRange).map(UInt16.init) ?? port
        resp3 = arguments.has("--resp3")
        password = try SecretFile("--password-file", in: arguments)?.secret
        command = arguments.words
    }
}
