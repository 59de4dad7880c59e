import Conclave

typealias DynamicOrder = DynamicSupervisorMessage<Node, Order>

/// Does what `Supervisor` does, and can also be told to remove a child.
struct Parent: Behavior {
    static var isSupervisor: Bool { true }
    private let life: Life

    init(_ run: Run, _ node: Node) { life = Life(run, node) }

    mutating func started(_ context: borrowing Context<Order>) throws {
        let node = life.node
        life.run.register(node.name, context.myself)
        context.supervise(node.strategy, intensity: node.intensity, autoShutdown: node.autoShutdown)
        do {
            for child in life.run.children(of: node) { try spawn(child, context) }
        } catch {
            life.end("unstarted")
            throw error
        }
    }

    mutating func receive(_ order: consuming Order, _ context: borrowing Context<Order>) {
        guard case .event(let words) = order else { return }
        if let child = life.run.actor(words[1]) { context.stop(child) }
        if let child = life.run.dynamic(words[1]) { context.stop(child) }
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Order>) { life.end(word(for: reason)) }

    private func spawn(_ node: Node, _ context: borrowing Context<Order>) throws {
        let run = life.run
        if node.kind == "supervisor" {
            try context.spawn(node.name, options: node.options) { Parent(run, node) }
            return
        }
        let workers = node.kind == "dynamic" ? run.children(of: node) : [node]
        if workers.contains(where: { $0.settings["starting"] != nil }) {
            try spawn(node, with: SlowStarter.self, context)
        } else if run.awaits || workers.contains(where: { $0.settings["stopping"] != nil }) {
            try spawn(node, with: AwaitingWorker.self, context)
        } else {
            try spawn(node, with: Worker.self, context)
        }
    }

    private func spawn<Child: Scripted>(_ node: Node, with _: Child.Type, _ context: borrowing Context<Order>) throws {
        let run = life.run
        if node.kind == "dynamic" {
            try context.spawn(node.name, options: node.options) { Dynamic<Child>(run, node) }
        } else {
            try context.spawn(node.name, options: node.options) { Child(run, node) }
        }
    }
}

/// A `DynamicSupervisor` that logs its life. All its children have the options of the first one declared.
private struct Dynamic<Child: Scripted>: Behavior {
    static var isSupervisor: Bool { true }
    private let life: Life
    private var supervisor: DynamicSupervisor<Node, Child>

    init(_ run: Run, _ node: Node) {
        life = Life(run, node)
        let options = run.children(of: node).first?.options ?? SpawnOptions()
        supervisor = DynamicSupervisor(options: options, intensity: node.intensity, autoShutdown: node.autoShutdown) {
            Child(run, $0)
        }
    }

    mutating func started(_ context: borrowing Context<DynamicOrder>) throws {
        life.run.register(life.node.name, dynamic: context.myself)
        try supervisor.started(context)
    }

    mutating func receive(_ order: consuming DynamicOrder, _ context: borrowing Context<DynamicOrder>) {
        supervisor.receive(order, context)
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<DynamicOrder>) {
        life.end(word(for: reason))
    }
}
