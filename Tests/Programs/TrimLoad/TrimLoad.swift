// A host program with a fragmented heap of 1.5 GB. Every 10 s, it uses its holes again, and sends 300 messages.
//
// It measures the share of the time in which `malloc_trim` locks the allocator, and fails above 0.2 %.
// usage: TrimLoad [SECONDS], by default 600

import Conclave
import Foundation
import Synchronization

private let trims = Mutex<[Duration]>([])

#if os(Linux)
    /// Takes the place of the C library's function, and calls that.
    @_cdecl("malloc_trim")
    public func timedTrim(_ pad: Int) -> Int32 {
        // SAFETY: the next definition of this name is the C library's, which has this type.
        let next = dlsym(UnsafeMutableRawPointer(bitPattern: -1), "malloc_trim")
        let trim = unsafeBitCast(next, to: (@convention(c) (Int) -> Int32).self)
        var result: Int32 = 0
        let time = ContinuousClock().measure { result = trim(pad) }
        trims.withLock { $0.append(time) }
        return result
    }
#endif

private struct Sink: Behavior {
    func receive(_ number: consuming Int, _ context: borrowing Context<Int>) {}
}

@main struct TrimLoad {
    private static func block() -> [UInt8] { [UInt8](repeating: 1, count: 20_000) }

    static func main() throws {
        guard let seconds = Int(CommandLine.arguments.dropFirst().first ?? "600"), seconds >= 10 else {
            print("usage: TrimLoad [SECONDS], at least 10")
            exit(2)
        }
        let system = ActorSystem("trims")
        let sink = try system.spawn { Sink() }
        var blocks = (0..<75_000).map { _ in block() }
        let holes = stride(from: 0, to: blocks.count, by: 2)
        let time = ContinuousClock().measure {
            for _ in 0..<seconds / 10 {
                for hole in holes { blocks[hole] = [] }
                for number in 0..<300 { sink.send(number) }
                Thread.sleep(forTimeInterval: 10)
                for hole in holes { blocks[hole] = block() }
            }
        }
        let times = trims.withLock { $0 }
        let percent = 100 * (times.reduce(.zero, +) / time)
        print("\(times.count) trims took \(String(format: "%.3f", percent)) % of \(time.components.seconds) s")
        exit(percent <= 0.2 ? 0 : 1)
    }
}
