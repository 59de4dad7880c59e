public import Synchronization

/// A case of `select` without its element type. It records `turn` if it is served.
///
/// A program may make its cases anew for each value, so a case is one object. The calls for a waiting value are
/// closures that capture nothing, because the compiler specialises those, and not the methods of a generic class.
@usableFromInline
class SelectedChannel<Output: Sendable>: @unchecked Sendable {
    // SAFETY: constant.

    /// The closures get their own object without a retain, which costs as much as the channel's lock.
    @usableFromInline typealias Reference = Unmanaged<SelectedChannel>

    /// Takes a waiting value. The turn is nil unless the `select` is fair.
    @usableFromInline
    final let receiveAtOnce: @Sendable (Reference, _ turn: UInt64?, _ isOutranked: () -> Bool) -> Output?
    /// See `Channel.isReady`.
    @usableFromInline final let isReady: @Sendable (Reference) -> Bool
    /// See `ChannelState.favorsRetry`.
    @usableFromInline final let favorsRetry: @Sendable (Reference) -> Bool
    /// See `Channel.lastTurn`.
    @usableFromInline final let lastTurn: @Sendable (Reference) -> UInt64

    @inlinable
    init(
        receiveAtOnce: @escaping @Sendable (Reference, UInt64?, () -> Bool) -> Output?,
        isReady: @escaping @Sendable (Reference) -> Bool,
        favorsRetry: @escaping @Sendable (Reference) -> Bool,
        lastTurn: @escaping @Sendable (Reference) -> UInt64
    ) {
        self.receiveAtOnce = receiveAtOnce
        self.isReady = isReady
        self.favorsRetry = favorsRetry
        self.lastTurn = lastTurn
    }

    /// Queues the selection on the channel. Returns a function that removes it.
    func join(_ selection: Selection<Output>, turn: UInt64?) -> () -> Void {
        fatalError("SelectedChannel.join is abstract")
    }
}

@usableFromInline
final class ChannelCase<Element: Sendable, Output: Sendable>: SelectedChannel<Output>, @unchecked Sendable {
    // SAFETY: constant. The closures get the object that holds them, so their casts hold.
    @usableFromInline let channel: Channel<Element>
    @usableFromInline let transform: @Sendable (Element) -> Output
    /// Nil if the case ignores the channel's end.
    @usableFromInline let end: (@Sendable () -> Output)?

    @inlinable
    init(
        _ channel: Channel<Element>,
        _ transform: @escaping @Sendable (Element) -> Output,
        end: (@Sendable () -> Output)?
    ) {
        self.channel = channel
        self.transform = transform
        self.end = end
        super.init { selected, turn, isOutranked in
            Self.open(selected) { $0.receive(turn: turn, unless: isOutranked) }
        } isReady: { selected in
            Self.open(selected) { $0.channel.isReady(takesEnd: $0.end != nil) }
        } favorsRetry: { selected in
            Self.open(selected) { $0.channel.favorsRetry }
        } lastTurn: { selected in
            Self.open(selected) { $0.channel.lastTurn.load(ordering: .relaxed) }
        }
    }

    @inlinable @inline(__always)
    static func open<Result>(_ selected: Reference, _ body: (ChannelCase) -> Result) -> Result {
        Unmanaged<ChannelCase>.fromOpaque(selected.toOpaque())._withUnsafeGuaranteedRef(body)
    }

    @inlinable @inline(__always)
    func receive(turn: UInt64?, unless isOutranked: () -> Bool) -> Output? {
        switch channel.receiveAtOnce(unless: isOutranked) {
        case .empty: return nil
        case .take(let value, _):
            if let turn { channel.lastTurn.max(turn, ordering: .relaxed) }
            return .some(transform(value))
        case .finished:
            guard let end else { return nil }
            if let turn { channel.lastTurn.max(turn, ordering: .relaxed) }
            return .some(end())
        }
    }

    override func join(_ selection: Selection<Output>, turn: UInt64?) -> () -> Void {
        let receiver = SelectingReceiver<Element, Output>(selection, takesEnd: end != nil) { [self] value in
            if let turn { channel.lastTurn.max(turn, ordering: .relaxed) }
            if let value { return transform(value) }
            guard let end else { preconditionFailure("a case has got an end that it does not take") }
            return end()
        }
        channel.join(receiver)
        return { [channel] in _ = channel.leave(receiver) }
    }
}
