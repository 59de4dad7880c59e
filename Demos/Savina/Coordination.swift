// Actors that compete for a resource.

import Conclave

// MARK: Bounded buffer: 40 producers, 40 consumers, 50 places

struct Buffer: Behavior {
    enum Message { case item(Int, ActorRef<Void>), available(ActorRef<Consumer.Message>), producerEnded }
    static let pairs = 40
    static let places = 50
    static let items = 1000
    static let cost = 2500
    var pending: ArraySlice<Int> = []
    var producers: ArraySlice<ActorRef<Void>> = []
    var consumers: ArraySlice<ActorRef<Consumer.Message>> = []
    var ended = 0

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .item(let item, let producer):
            if let consumer = consumers.popFirst() { consumer.send(.item(item)) } else { pending.append(item) }
            if pending.count >= Self.places - Self.pairs { producers.append(producer) } else { producer.send(()) }
        case .available(let consumer):
            if let item = pending.popFirst() {
                consumer.send(.item(item))
                producers.popFirst()?.send(())
            } else {
                consumers.append(consumer)
            }
        case .producerEnded: ended += 1
        }
        guard ended == Self.pairs, consumers.count == Self.pairs else { return }
        for consumer in consumers { consumer.send(.exit) }
        context.stop()
    }

    static func start(_ system: ActorSystem, _ results: Results) throws {
        let buffer = try system.spawn { Buffer() }
        for _ in 0..<pairs {
            try system.spawn { Consumer(buffer: buffer, results: results) }
            try system.spawn { Producer(buffer: buffer) }.send(())
        }
    }
}

struct Producer: Behavior {
    let buffer: ActorRef<Buffer.Message>
    var made = 0

    mutating func receive(_ message: consuming Void, _ context: borrowing Context<Void>) {
        guard made < Buffer.items else {
            buffer.send(.producerEnded)
            return context.stop()
        }
        made += 1
        busy(Buffer.cost, seed: made)
        buffer.send(.item(made, context.myself))
    }
}

struct Consumer: Behavior {
    enum Message { case item(Int), exit }
    let buffer: ActorRef<Buffer.Message>, results: Results
    var sum = 0

    func started(_ context: borrowing Context<Message>) { buffer.send(.available(context.myself)) }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .item(let item):
            busy(Buffer.cost, seed: item)
            sum += item
            buffer.send(.available(context.myself))
        case .exit:
            results.send(sum)
            context.stop()
        }
    }
}

// MARK: Dining philosophers: the first request for each meal is refused, and the second waits for the forks

struct Arbitrator: Behavior {
    enum Message { case hungry(ActorRef<Philosopher.Message>), retry(Int, ActorRef<Philosopher.Message>), done(Int) }
    static let seats = 20
    static let meals = 25_000
    var isTaken = Array(repeating: false, count: seats)
    var waiting: [ActorRef<Philosopher.Message>?] = Array(repeating: nil, count: seats)

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .hungry(let philosopher): philosopher.send(.denied)
        case .retry(let seat, let philosopher):
            waiting[seat] = philosopher
            serve(seat)
        case .done(let seat):
            isTaken[seat] = false
            isTaken[(seat + 1) % Self.seats] = false
            serve((seat + Self.seats - 1) % Self.seats)
            serve((seat + 1) % Self.seats)
        }
    }

    mutating func serve(_ seat: Int) {
        let right = (seat + 1) % Self.seats
        guard !isTaken[seat], !isTaken[right], let philosopher = waiting[seat].take() else { return }
        isTaken[seat] = true
        isTaken[right] = true
        philosopher.send(.eat)
    }

    static func start(_ system: ActorSystem, _ results: Results) throws {
        let arbitrator = try system.spawn { Arbitrator() }
        for seat in 0..<seats {
            try system.spawn { Philosopher(seat: seat, arbitrator: arbitrator, results: results) }.send(.start)
        }
    }
}

struct Philosopher: Behavior {
    enum Message { case start, denied, eat }
    let seat: Int, arbitrator: ActorRef<Arbitrator.Message>, results: Results
    var meals = 0

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .start: arbitrator.send(.hungry(context.myself))
        case .denied: arbitrator.send(.retry(seat, context.myself))
        case .eat:
            meals += 1
            arbitrator.send(.done(seat))
            guard meals == Arbitrator.meals else { return context.myself.send(.start) }
            results.send(meals)
            context.stop()
        }
    }
}

// MARK: Sleeping barber: the room accepts each 101st entry, and a refused customer retries at once

struct Street: Behavior {
    enum Message { case start, returned(ActorRef<Customer.Message>), done }
    static let haircuts = 10_000
    let room: ActorRef<Room.Message>, results: Results
    var served = 0

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        switch message {
        case .start:
            let myself = context.myself
            var random = Random(seed: 1)
            for number in 1...Self.haircuts {
                room.send(.enter(try context.spawn { Customer(street: myself) }))
                busy(random.next(below: 1000) + 10, seed: number)
            }
        case .returned(let customer): room.send(.enter(customer))
        case .done:
            served += 1
            if served == Self.haircuts { results.send(served) }
        }
    }

    static func start(_ system: ActorSystem, _ results: Results) throws {
        let barber = try system.spawn { Barber() }
        let room = try system.spawn { Room(barber: barber) }
        try system.spawn { Street(room: room, results: results) }.send(.start)
    }
}

struct Room: Behavior {
    enum Message { case enter(ActorRef<Customer.Message>), next }
    static let entriesPerHaircut = 101
    let barber: ActorRef<Barber.Cut>
    var waiting: ArraySlice<ActorRef<Customer.Message>> = []
    var barberSleeps = true
    var entries = 0

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .enter(let customer):
            entries += 1
            guard entries.isMultiple(of: Self.entriesPerHaircut) else { return customer.send(.full) }
            waiting.append(customer)
            if barberSleeps { context.myself.send(.next) } else { customer.send(.wait) }
            barberSleeps = false
        case .next:
            barberSleeps = waiting.isEmpty
            if let customer = waiting.popFirst() { barber.send(Barber.Cut(customer: customer, room: context.myself)) }
        }
    }
}

struct Barber: Behavior {
    struct Cut { let customer: ActorRef<Customer.Message>, room: ActorRef<Room.Message> }
    var random = Random(seed: 2)

    mutating func receive(_ cut: consuming Cut, _ context: borrowing Context<Cut>) {
        cut.customer.send(.start)
        busy(random.next(below: 1000) + 10, seed: 1)
        cut.customer.send(.done)
        cut.room.send(.next)
    }
}

struct Customer: Behavior {
    enum Message { case full, wait, start, done }
    let street: ActorRef<Street.Message>

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .full: street.send(.returned(context.myself))
        case .wait, .start: break
        case .done:
            street.send(.done)
            context.stop()
        }
    }
}

// MARK: Cigarette smokers: each answers first and works afterwards

struct Arbiter: Behavior {
    static let count = 200
    static let rounds = 250_000
    let results: Results
    var smokers: [ActorRef<Smoker.Message>] = []
    var random = Random(seed: 1), round = 0

    mutating func started(_ context: borrowing Context<Void>) throws {
        let myself = context.myself
        let results = results
        smokers = try (0..<Self.count).map { _ in try context.spawn { Smoker(arbiter: myself, results: results) } }
    }

    mutating func receive(_ message: consuming Void, _ context: borrowing Context<Void>) {
        // It does not stop here: that would stop its children before they have read their mail.
        guard round < Self.rounds else { return smokers.forEach { $0.send(.exit) } }
        round += 1
        smokers[random.next(below: Self.count)].send(.smoke(random.next(below: 1000) + 10))
    }

    static func start(_ system: ActorSystem, _ results: Results) throws {
        try system.spawn { Arbiter(results: results) }.send(())
    }
}

struct Smoker: Behavior {
    enum Message { case smoke(Int), exit }
    let arbiter: ActorRef<Void>, results: Results
    var smoked = 0

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .smoke(let steps):
            arbiter.send(())
            smoked += 1
            busy(steps, seed: smoked)
        case .exit:
            results.send(smoked)
            context.stop()
        }
    }
}
