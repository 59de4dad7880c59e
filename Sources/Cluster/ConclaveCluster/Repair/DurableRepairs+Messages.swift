import ConclaveClusterState

// Exporting and dropping the messages that wait for one key.
extension DurableRepairs {
    /// A message of another turn, or the outcome of a job, that waits in an inbox or was set aside.
    public struct StoredMessage: Hashable, Codable, Sendable {
        // The names of the properties are those of the inspector's JSON, and must stay.

        /// Later messages have higher ids.
        public let id: UInt64
        /// The JSON of this server's type, which ``DurableRepairs/send(_:to:of:requestID:timeout:)`` accepts.
        public let json: String
        /// Whether `json` has the stored form instead, because the type is missing or cannot read all of the message.
        public let isStoredForm: Bool
        /// Why the message was set aside. Nil if it waits.
        public let setAsideReason: String?
    }

    /// A page ends with the message that reaches one of these limits.
    private static let pageLimits = (count: 250, bytes: 1 << 20)

    /// Reads a page of a key's messages, the oldest first. The page is empty if none is left.
    ///
    /// ```swift
    /// var last: UInt64 = 0
    /// while case let page = try await repairs.messages("all", of: "audit", after: last), !page.isEmpty {
    ///     for message in page { print(message.json) }
    ///     last = page[page.count - 1].id
    /// }
    /// try await repairs.dropMessages("all", of: "audit", through: last, requestID: "ticket-84")
    /// ```
    ///
    /// - Throws: see ``DurableRepairs``.
    public func messages(_ key: String, of kind: String, after id: UInt64 = 0, timeout: Duration = .seconds(10))
        async throws -> [StoredMessage]
    {
        try await messagePage(key, of: kind, after: id, timeout: timeout).messages
    }

    package func messagePage(_ key: String, of kind: String, after id: UInt64, timeout: Duration) async throws -> (
        messages: [StoredMessage], hasMore: Bool
    ) {
        let actor = try ActorKey(kind: ClusterName(ofActors: kind), key: ClusterName(key, as: "a key"))
        let inbox = try await read(timeout) { $0.inbox(of: actor) ?? Inbox() }
        var items = [InboxItem]()
        var bytes = 0
        while items.count < Self.pageLimits.count, bytes < Self.pageLimits.bytes,
            let item = inbox.message(after: items.last?.id ?? min(id, DurableLimit.number))
        {
            items.append(item)
            bytes += item.message.count + item.reason.count
        }
        let typed = try await typedJSON(of: items, kind: actor.kind, timeout)
        let messages = zip(items, typed).map { item, typed in
            StoredMessage(
                id: item.id,
                json: Self.safe(typed ?? untypedJSON(item.message)),
                isStoredForm: typed == nil,
                setAsideReason: item.reason.isEmpty ? nil : String(decoding: item.reason, as: UTF8.self)
            )
        }
        return (messages, items.last.flatMap { inbox.message(after: $0.id) } != nil)
    }

    /// Removes the messages that wait for a key or were set aside. Its state, timers and jobs stay.
    ///
    /// It works in a full cluster, and needs no type. It makes one commit for each 10,000 messages, the oldest first.
    /// The plan counts the messages that are there when it is made. The key may still handle some of them.
    ///
    /// `last` is the id of the last message to drop. Nil means the newest one.
    ///
    /// - Throws: see ``DurableRepairs``.
    @discardableResult
    public func dropMessages(
        _ key: String,
        of kind: String,
        through last: UInt64? = nil,
        requestID: String,
        timeout: Duration = .seconds(10)
    ) async throws -> Receipt {
        let actor = try ActorKey(kind: ClusterName(ofActors: kind), key: ClusterName(key, as: "a key"))
        let request = try Repair.Request(requestID, for: ["drop", kind, key, last.map(String.init) ?? ""])
        guard let inbox = try await read(unlessDone: request, timeout, { $0.inbox(of: actor) ?? Inbox() }) else {
            return Receipt(wasRepeated: true)
        }
        var plan = Plan()
        var lastID: UInt64 = 0
        for item in [inbox.setAside, inbox.mail].joined() where item.timer == nil && item.id <= last ?? .max {
            plan.add(.removeMessage, item, of: actor.key)
            lastID = max(lastID, item.id)
        }
        guard lastID > 0 else {
            throw ClusterError(.notFound, "\(actor) has no such messages. Check the kind and the key")
        }
        if last == nil { plan.warn("the last message has the id \(lastID). Pass it (--through) to spare later ones") }
        plan.warn("after a drop, the cluster cannot return to a release that lacks this repair")
        plan.identify(request, last ?? lastID)
        var receipt = Receipt(count: plan.count(.removeMessage), plan: plan)
        guard try mayCommit(plan) else { return receipt }
        log(request, "drops the messages of \(actor) up to the id \(lastID)", plan, of: actor)
        receipt.count = try await drop(Repair(request: request, change: .dropMessages(actor, through: lastID)), timeout)
        return receipt
    }

    /// Repeats the command until no message is left. Returns how many it has dropped.
    private func drop(_ repair: Repair, _ timeout: Duration) async throws -> Int {
        var total = 0
        while true {
            do {
                let count = try await submit(repair, timeout).receipt(for: repair.change).count
                total += count
                if count < RepairLimit.droppedMessages { return total }
            } catch {
                let text = "at least \(total) messages are dropped, but not all: \(error). Repeat the change"
                throw logged(total == 0 ? error : ClusterError(.outcomeUnknown, text), repair.request)
            }
        }
    }

    /// Nil for each message that this server's type cannot show, and for all if its code traps.
    private func typedJSON(of items: [InboxItem], kind: ClusterName, _ timeout: Duration) async throws -> [String?] {
        let untyped = [String?](repeating: nil, count: items.count)
        guard let type = type(of: kind), !items.isEmpty else { return untyped }
        do {
            // One digest for the kind, so that its export costs at most one trap.
            return try await cluster.isolated(kind.bytes.revision, timeout: timeout) {
                // Each crash of an owner makes a whole batch suspect, so one crash says nothing about a message.
                items.map { item in
                    item.mayTrap && (item.isSetAside || item.suspectedCrashes > 1)
                        ? nil : type.shownMessage(item.message)?.json
                }
            }
        } catch is CoderTrap {
            return untyped
        }
    }
}
