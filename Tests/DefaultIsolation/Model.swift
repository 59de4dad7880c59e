// Examples of Sources/Manual/Actors/Apps.md

import Conclave
import Observation

nonisolated struct Deposit: Equatable { let cents: Int }
nonisolated let largestDeposit = 100_000

struct Account: Behavior {
    let balances: AsyncStream<Int>.Continuation
    var balance = 0

    mutating func receive(_ deposit: Deposit, _ context: borrowing Context<Deposit>) {
        guard deposit.cents <= largestDeposit else { return }
        balance += deposit.cents
        balances.yield(balance)
    }

    func stopping(_ reason: ExitReason, _ context: borrowing Context<Deposit>) { balances.finish() }
}

@MainActor @Observable final class AccountModel {
    private(set) var balance = 0
    private let account: ActorRef<Deposit>

    init(in system: ActorSystem) throws {
        let (balances, feed) = AsyncStream<Int>.makeStream(bufferingPolicy: .bufferingNewest(1))
        account = try system.spawn { Account(balances: feed) }
        Task { [weak self] in
            for await balance in balances { self?.balance = balance }
        }
    }

    deinit { account.stop() }

    func deposit(cents: Int) { account.send(Deposit(cents: cents)) }
}

func runModel(in system: ActorSystem) async throws {
    let model = try AccountModel(in: system)
    await withCheckedContinuation { changed in
        withObservationTracking({ expect(model.balance == 0) }, onChange: { changed.resume() })
        model.deposit(cents: 5)
    }
    expect(model.balance == 5)
}
