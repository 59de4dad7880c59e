internal import Synchronization

extension DispatchScheduler {
    package func runningCells() -> [RunnableCell] {
        lock.lock()
        defer { lock.unlock() }
        return seats.compactMap { seat in
            // Relaxed: the address is only compared with that of an actor that another reference keeps alive.
            let address = seat.thread?.pointee.running.load(ordering: .relaxed) ?? 0
            guard address != ThreadState.job else { return nil }
            return IncarnationPointer(bitPattern: address).map { RunnableCell($0) }
        }
    }
}
