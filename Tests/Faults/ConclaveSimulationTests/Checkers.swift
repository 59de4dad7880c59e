import ConclaveSimulation

/// Names the deprecated checkers without a warning, because the compiler infers the associated types.
enum Checkers: CheckerTypes {
    @available(*, deprecated)
    static var types: (DeliveryChecker.Type, LifecycleChecker.Type) { (DeliveryChecker.self, LifecycleChecker.self) }
}

protocol CheckerTypes {
    associatedtype Delivery
    associatedtype Lifecycle

    static var types: (Delivery.Type, Lifecycle.Type) { get }
}
