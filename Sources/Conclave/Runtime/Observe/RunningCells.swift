internal import Synchronization

extension DispatchScheduler {
    package func runningCells() -> [UInt] {
        lock.lock()
        defer { lock.unlock() }
        return seats.compactMap { seat in
            // Relaxed: the address is only compared with that of an actor that another reference keeps alive.
            let address = seat.thread?.pointee.running.load(ordering: .relaxed) ?? 0
            return address > ThreadState.job ? address : nil
        }
    }
}
