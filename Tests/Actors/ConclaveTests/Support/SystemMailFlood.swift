@testable import Conclave

extension ActorCell {
    /// Keeps system mail waiting: each item posts the next one, until `goesOn` returns false.
    ///
    /// - Parameter goesOn: runs with the actor's scheduling right.
    func floodWithSystemMail(while goesOn: @escaping @Sendable () -> Bool) {
        header.post(.call { if goesOn() { self.floodWithSystemMail(while: goesOn) } })
    }
}
