import Conclave
import ConclaveNet

/// Accepts clients and passes them to the shards.
struct ClientListener: Behavior {
    typealias Message = ListenerMessage

    private let service: KeyValueService
    private let events: any SocketEvents
    private var acceptor: Acceptor

    init(on socket: Socket, events: any SocketEvents, service: KeyValueService) {
        self.service = service
        self.events = events
        var refusal = RESPWriter()
        refusal.write(.error("ERR", "max number of clients reached"))
        acceptor = Acceptor(on: socket, maximumConnections: service.limits.maximumClients, refusal: refusal.bytes) {
            service.onEvent(.listener($0))
        }
    }

    mutating func started(_ context: borrowing Context<Message>) throws { try acceptor.start(events, context) }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        acceptor.receive(message, context) { [service, events] in service.admit(.socket($0, events)) }
    }
}
