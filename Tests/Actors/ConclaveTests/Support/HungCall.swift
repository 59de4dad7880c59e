import Dispatch

/// Keeps a thread, like a call of a library that does not return, until the test releases it.
struct HungCall {
    private let gate = DispatchSemaphore(value: 0)
    private let begins = Journal<Void>()
    private let ends = Journal<DispatchTimeoutResult>()

    func callAsFunction() {
        begins.note(())
        ends.note(gate.wait(timeout: .now() + 45))
    }

    func begun() async { _ = await begins.first(1) }

    /// Returns false if the thread has given up first, so that the test has waited for it.
    func release() async -> Bool {
        gate.signal()
        return await ends.first(1) == [.success]
    }
}
