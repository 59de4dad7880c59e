/// Running tasks, each of which must end.
final class OpenTasks: Sendable {
    private let begun = Counter()
    private let done = Journal<Int>()
    func begin() { begun.up() }
    func end() { done.note(1) }

    /// Whether all tasks have ended. Waits for them, because a busy machine needs time.
    func settled() async -> Bool {
        let count = begun.value
        return await done.first(count, within: 90).count == count
    }

    /// Runs and counts `body` as a task. Does nothing if too many tasks are running.
    func run(cancelled: Bool = false, _ body: @escaping @Sendable () async -> Void) {
        if begun.value - done.count > 500 { return }
        begin()
        let task = Task {
            await body()
            end()
        }
        if cancelled { task.cancel() }
    }
}
