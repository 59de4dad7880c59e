/// An object's sequential behavior, against which `LinearizabilityChecker` checks histories.
///
/// ```swift
/// nonisolated struct PrinterModel: SequentialModel {
///     let initialState: String? = nil
///
///     func apply(_ caller: String, to owner: inout String?) -> String {
///         owner = owner ?? caller
///         return owner ?? "free"
///     }
/// }
/// ```
///
/// Each key is a separate object. If a call involves several keys, give all of them the same key.
public protocol SequentialModel: Sendable {
    /// The object's state. Equal states must give equal answers forever.
    ///
    /// `String` takes a composed and a decomposed `é` for equal. If your object does not, keep its text as bytes.
    associatedtype State: Hashable & Sendable
    /// What a client can ask for.
    associatedtype Call: Hashable & Sendable
    /// What the object answers.
    associatedtype Answer: Equatable & Sendable

    /// The state before the first call.
    var initialState: State { get }

    /// Applies a call and returns its answer. Must be deterministic, and accept each call in each state.
    ///
    /// ```swift
    /// func apply(_ caller: String, to owner: inout String?) -> String {
    ///     owner = owner ?? caller
    ///     return owner ?? "free"
    /// }
    /// ```
    func apply(_ call: Call, to state: inout State) -> Answer

    /// Whether the call never changes the state; false by default.
    ///
    /// This makes the check faster. Such a call also counts as a test of earlier writes if it finds the initial state.
    func isReadOnly(_ call: Call) -> Bool
}

extension SequentialModel {
    /// False.
    public func isReadOnly(_ call: Call) -> Bool { false }
}

/// A model whose calls and answers can be stored in a history file.
package protocol RecordableModel: SequentialModel {
    /// The model's name in the file's first line.
    static var modelName: String { get }

    /// The call as one line of text.
    static func text(of call: Call) -> String
    /// Parses the format of `text(of:)`; nil if the text is invalid.
    static func call(from text: String) -> Call?
    /// The answer as one line of text.
    static func text(of answer: Answer) -> String
    /// Parses the format of `text(of:)`; nil if the text is invalid.
    static func answer(from text: String) -> Answer?
}
