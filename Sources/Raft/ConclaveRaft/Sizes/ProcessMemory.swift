import Conclave
import ConclaveSystem
import Dispatch
import Synchronization

/// The memory that this process takes, and the most that it can get.
package struct ProcessMemory: Hashable, Sendable {
    package let residentBytes: Int
    /// The machine's memory, or the lowest limit of the process's control groups if that is less.
    package let limitBytes: Int
    private let isOfContainer: Bool

    /// - Parameter read: returns the content of a file, or "" if it does not exist.
    init(residentBytes: Int, machineBytes: Int, groups: ControlGroups, read: (String) -> String) {
        self.residentBytes = residentBytes
        limitBytes = min(machineBytes, groups.memoryLimitBytes(read: read) ?? .max)
        isOfContainer = limitBytes < machineBytes
    }

    /// The limit at the first use.
    static let firstLimitBytes = current?.limitBytes ?? .max

    /// Reads the limit too, because that of a container can change while it runs.
    static var current: ProcessMemory? {
        guard let resident = MemorySize.residentBytes, let machine = MemorySize.machineBytes else { return nil }
        return ProcessMemory(residentBytes: resident, machineBytes: machine, groups: .current, read: FileSystem.text)
    }

    /// - Parameter option: the name under which operators know the memory limit.
    func warning(option: String) -> String {
        """
        this process takes \(residentBytes.roundedSize) of the \(limitBytes.roundedSize) of memory that its \
        \(isOfContainer ? "container" : "machine") has. When that is used up, the system may kill it. Add memory or \
        delete data. To have writes refused instead, set \(option) below that size
        """
    }
}

/// Warns when the process nears the memory of its machine or container. A simulated server has no watch.
final class ProcessMemoryWatch: Sendable {
    private let queue = DispatchQueue(label: "conclave.memory")
    private let limit: MemoryLimit?
    private let option: String
    private let status: StatusCache
    private let warn: @Sendable (String) -> Void
    private let crossings = Mutex(Crossings<Int>())

    init(limit: MemoryLimit?, option: String, status: StatusCache, warn: @escaping @Sendable (String) -> Void) {
        self.limit = limit
        self.option = option
        self.status = status
        self.warn = warn
    }

    /// Checks now, and then every 2 s on a thread of Dispatch until the server has stopped.
    func run() {
        guard !status.current.hasStopped else { return }
        if let memory = ProcessMemory.current { check(memory, at: DispatchTime.now().uptimeNanoseconds) }
        queue.asyncAfter(deadline: .now() + .seconds(2)) { self.run() }
    }

    /// - Parameter now: in nanoseconds.
    func check(_ memory: ProcessMemory, at now: UInt64) {
        // A server may use all of a limit that fits. One that does not fit protects nothing.
        let isProtected = (limit?.totalBytes ?? .max) <= memory.limitBytes
        let (isDue, isNear) = crossings.withLock { crossings in
            crossings.follow(0, amount: isProtected ? 0 : memory.residentBytes, limit: memory.limitBytes)
            let isDue = !crossings.takeDue(at: now).isEmpty
            return (isDue, !crossings.amounts.isEmpty)
        }
        let warning = isNear ? memory.warning(option: option) : nil
        status.setProcessMemory(memory, warning: warning)
        if isDue, let warning { warn(warning) }
    }
}
