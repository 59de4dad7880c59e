import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveSystem

@Suite("System calls", .admitted(.alone)) struct SystemCallTests {
    private func failing(with code: Int32) -> Int32 {
        errno = code
        return -1
    }

    @Test("an interrupted call is repeated, and another error is thrown")
    func interruption() {
        var codes = [EINTR, EINTR, ENOSPC]
        #expect(throws: Errno.noSpace) { try retrying { failing(with: codes.removeFirst()) } }
    }

    @Test("an operation that the file system lacks is told apart from one that fails")
    func unsupported() throws {
        #expect(try ifSupported { 0 })
        #expect(try !ifSupported { failing(with: ENOTSUP) })
        #expect(try !ifSupported { failing(with: EINVAL) })
        #expect(throws: Errno.ioError) { try ifSupported { failing(with: EIO) } }
        #expect(throws: Errno.noSpace) { try ifSupported { failing(with: ENOSPC) } }
    }

    @Test(
        "an address has the same form as the system's resolver gives it",
        arguments: ["127.0.0.2", "::1", "1:2::3:4"]
    )
    func addresses(_ text: String) throws {
        let ip = try #require(IPAddress(text))
        #expect(ip.text == text)
        let resolved = try KernelAddress.lookUp(host: text, port: 7001)
        #expect(resolved.count == 1)
        for address in resolved + [KernelAddress(ip, port: 7001)] {
            #expect(address.parts?.ip == ip)
            #expect(address.parts?.port == 7001)
        }
    }

    @Test("a reservation never shortens a file, and a read ends where the file ends")
    func reservation() throws {
        let temporary = try TemporaryDirectory.created()
        let path = temporary["file"]
        let file = try FileDescriptor.open(path, [.readWrite, .createNew])
        defer { file.close() }
        try FileSystem.remove(path)
        try file.writeAll([1, 2, 3])
        try file.reserve(2)
        #expect(try file.read(1..<10) == [2, 3])
        try file.reserve(5)
        #expect(try file.read(1..<10) == [2, 3, 0, 0])
    }
}
