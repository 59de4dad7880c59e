// The parts of a call that Swift's runtime fills and reads.

import ConclaveRemote
public import Distributed

extension ClusterActorSystem {
    /// Collects the arguments of a remote call. Only Swift calls its methods.
    public struct InvocationEncoder: DistributedTargetInvocationEncoder {
        /// What arguments must conform to.
        public typealias SerializationRequirement = any Codable

        let system: ClusterActorSystem
        var arguments: [[UInt8]] = []

        /// Refuses the call.
        public mutating func recordGenericSubstitution<Value>(_ type: Value.Type) throws { throw RemoteError.generic }

        /// Encodes the next argument.
        public mutating func recordArgument<Value: Codable>(_ argument: RemoteCallArgument<Value>) throws {
            arguments.append(try system.coder.encode(argument.value))
        }

        /// Does nothing.
        public mutating func recordReturnType<Value: Codable>(_ type: Value.Type) throws {}

        /// Does nothing.
        public mutating func recordErrorType<Failure: Error>(_ type: Failure.Type) {}

        /// Does nothing.
        public mutating func doneRecording() {}
    }

    /// Reads the arguments of a remote call. Only Swift calls its methods.
    ///
    /// All types come from the called method. The runtime would trust a type that a peer names, so none travels.
    public struct InvocationDecoder: DistributedTargetInvocationDecoder {
        /// What arguments must conform to.
        public typealias SerializationRequirement = any Codable

        let system: ClusterActorSystem
        var arguments: ArraySlice<[UInt8]>
        /// Left at Swift's last call of this decoder, after which it enters the actor.
        let entry: CallQueue.Entry

        /// Refuses the call. Swift calls this only for generic methods and actors.
        public mutating func decodeGenericSubstitutions() throws -> [any Any.Type] { throw RemoteError.generic }

        /// Decodes the next argument.
        public mutating func decodeNextArgument<Value: Codable>() throws -> Value {
            let place = "argument \(arguments.startIndex + 1)"
            guard let bytes = arguments.popFirst() else {
                throw RemoteError(typeName: "WrongArgument", text: "\(place) is missing")
            }
            defer { if arguments.isEmpty { entry.leave() } }
            do { return try system.coder.decodeWhole(Value.self, from: bytes) } catch {
                throw RemoteError(typeName: "WrongArgument", text: "\(place) is no \(Value.self): \(error.text)")
            }
        }

        /// Returns nil.
        public mutating func decodeErrorType() -> (any Any.Type)? { nil }

        /// Returns nil.
        public mutating func decodeReturnType() -> (any Any.Type)? {
            if arguments.isEmpty { entry.leave() }
            return nil
        }
    }

    /// Takes the outcome of a remote call. Only Swift calls its methods.
    public final class ResultHandler: DistributedTargetInvocationResultHandler {
        /// What results must conform to.
        public typealias SerializationRequirement = any Codable

        private let system: ClusterActorSystem
        private(set) var result: [UInt8] = []

        init(_ system: ClusterActorSystem) { self.system = system }

        /// Encodes the result.
        public func onReturn<Value: Codable>(value: Value) async throws { result = try system.coder.encode(value) }

        /// Does nothing.
        public func onReturnVoid() {}

        /// Throws the error again.
        public func onThrow<Failure: Error>(error: Failure) throws { throw error }
    }
}

extension RemoteError {
    fileprivate static let generic = RemoteError(
        typeName: "GenericCall",
        text: "generic methods, generic actors and protocols cannot be called remotely. Use concrete types"
    )
}
