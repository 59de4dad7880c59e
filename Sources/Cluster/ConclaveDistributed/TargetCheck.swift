// Swift's runtime trusts the target of a call. It demangles a name before it knows that the method exists, and runs a
// method on an actor of any type. Either can crash the process, so a peer's target is checked first.

import ConclaveRemote
import ConclaveText
import Distributed

extension RemoteCallTarget {
    private static var limitBytes: Int { 4096 }

    /// Throws unless `identifier` names a distributed method or property that `actor` itself has in this build.
    init(_ identifier: String, checkedFor actor: any DistributedActor.Type) throws(RemoteError) {
        let owner = String(reflecting: actor)
        func unknown(_ method: String, _ advice: String) -> RemoteError {
            RemoteError(typeName: "UnknownTarget", text: "\(owner) has no distributed method \(method). \(advice)")
        }
        guard (1...Self.limitBytes).contains(identifier.utf8.count),
            findAccessibleFunction(Array(identifier.utf8), identifier.utf8.count) != nil
        else { throw unknown(identifier.excerpt, "Both builds must declare it with the same names and types") }
        self.init(identifier)
        // From here on, the name is one that this program's compiler wrote.
        guard Self.isMember(Self.demangle(identifier), of: owner) else {
            throw unknown(description, "The actor must have the type that the caller expects, and not be private")
        }
    }

    /// - Parameters:
    ///   - name: such as `distributed thunk (extension in App):Shop.Cart.add(Swift.Int) async throws -> ()`.
    ///   - owner: such as `Shop.Cart`.
    private static func isMember(_ name: [UInt8], of owner: String) -> Bool {
        guard let full = name[...].after("distributed thunk ") else { return false }
        let plain = full.after("(extension in ")?.drop { $0 != UInt8(ascii: ":") }.dropFirst()
        guard let member = full.after(owner + ".") ?? plain?.after(owner + ".") else { return false }
        // A member of a nested type has a further dot before its parameters, or starts with a private type's bracket.
        let base = member.prefix { !"(<.".utf8.contains($0) }
        let rest = member.dropFirst(base.count)
        return !base.isEmpty && ["(", "<", ".getter : "].contains { rest.after($0) != nil }
    }

    /// The start of the readable name. Empty if demangling fails.
    private static func demangle(_ identifier: String) -> [UInt8] {
        var text = [UInt8](repeating: 0, count: limitBytes)
        var size = text.count
        // SAFETY: the runtime writes at most `size` bytes, including a zero at the end.
        text.withUnsafeMutableBufferPointer {
            _ = demangleSymbol(Array(identifier.utf8), identifier.utf8.count, $0.baseAddress, &size, 0)
        }
        return Array(text.prefix { $0 != 0 })
    }
}

extension ArraySlice<UInt8> {
    fileprivate func after(_ prefix: String) -> Self? { starts(with: prefix.utf8) ? dropFirst(prefix.utf8.count) : nil }
}

// SAFETY: Swift's runtime exports both as C functions. They take only pointers and integers, which Swift and C pass in
// the same way, and they keep no pointer.

/// Compares the name with those of all distributed methods of the program. Nil if none has it.
@_silgen_name("swift_findAccessibleFunction")
private func findAccessibleFunction(_ name: UnsafePointer<UInt8>, _ count: Int) -> UnsafeRawPointer?

@_silgen_name("swift_demangle")
private func demangleSymbol(
    _ name: UnsafePointer<UInt8>,
    _ count: Int,
    _ output: UnsafeMutablePointer<UInt8>?,
    _ outputSize: UnsafeMutablePointer<Int>,
    _ flags: UInt32
) -> UnsafeMutablePointer<UInt8>?
