// The state machine of the guide "Getting started with Raft", word for word.

import ConclaveRaft
import Foundation

nonisolated struct Grant: Codable, Equatable { let owner: String, token: Int }

struct Locks: CodableStateMachine {
    enum Command: Codable { case acquire(lock: String, owner: String), release(lock: String, owner: String) }
    var grants: [String: Grant] = [:]
    var lastToken = 0

    /// Returns the lock's grant after the command.
    mutating func apply(_ command: Command) -> Grant? {
        switch command {
        case .acquire(let lock, let owner):
            if grants[lock] == nil {
                lastToken += 1
                grants[lock] = Grant(owner: owner, token: lastToken)
            }
            return grants[lock]
        case .release(let lock, let owner):
            if grants[lock]?.owner == owner { grants[lock] = nil }
            return grants[lock]
        }
    }

    func answer(_ lock: String) -> Grant? { grants[lock] }

    func prepareSnapshot() -> Self { self }
}
