import Conclave
import ConclaveSystem

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

enum HostMemory {
    /// The memory of the machine, or of the container if that has less. It is read once.
    static let totalBytes = min(
        Int(clamping: ProcessInfo.processInfo.physicalMemory),
        ControlGroups.current.memoryLimitBytes(read: FileSystem.text) ?? .max
    )
}
