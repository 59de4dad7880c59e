import Conclave

/// The order of a flat list of actors. The highest value comes first, and names are ascending.
package enum ActorOrder: String, CaseIterable, Sendable {
    case trouble, mailbox, rate, restarts, failures, name

    package static var names: String { allCases.map(\.rawValue).joined(separator: ", ") }
}

extension ActorTree {
    /// All actors below `top` whose path or type contains the selection's text.
    func list(below top: Int, in order: ActorOrder, _ selection: Selection) -> [Int] {
        let search = TextSearch(selection.search)
        func advance(_ progress: Int, to index: Int) -> Int {
            search.advance(search.advance(progress, over: "/"), over: label(index))
        }
        var typeMatches: [ObjectIdentifier: Bool] = [:]
        var found: [Int] = []
        // Without recursion: a tree may be deeper than the stack.
        var pending = [(parent: top, progress: line(to: top).reduce(0, advance))]
        while let (parent, before) = pending.popLast() {
            for index in branches[parent]?.children ?? 0..<0 where isShown(index, selection) {
                let progress = advance(before, to: index)
                if branches[index] != nil { pending.append((index, progress)) }
                let type = ObjectIdentifier(rows[index].type)
                if typeMatches[type] == nil {
                    typeMatches[type] = search.isMatch(search.advance(0, over: typeName(index)))
                }
                if search.isMatch(progress) || typeMatches[type] == true { found.append(index) }
            }
        }
        sort(&found, in: order)
        return found
    }

    /// Equal actors keep the order of their rows, so that pages do not overlap.
    private func sort(_ found: inout [Int], in order: ActorOrder) {
        func descending<Key: Comparable>(_ key: (Int) -> Key) {
            found.sort {
                let a = key($0)
                let b = key($1)
                return a == b ? $0 < $1 : a > b
            }
        }
        switch order {
        case .trouble: descending(ownUrgency)
        case .mailbox: descending { rows[$0].mailbox ?? 0 }
        case .rate: descending { rate($0) ?? 0 }
        case .restarts: descending { rows[$0].restarts }
        case .failures: descending { failures[$0]?.count ?? 0 }
        case .name: found.sort { (label($0), $0) < (label($1), $1) }
        }
    }
}

/// Looks for a text in pieces, whatever its case, so that no actor's path must be built (Knuth, Morris and Pratt).
struct TextSearch {
    static let maximumBytes = 1024

    private let wanted: [UInt8]
    /// For each length of a partial match, the next shorter partial match that ends at the same byte.
    private var fallbacks = [0, 0]

    init(_ text: String) {
        wanted = Array(text.lowercased().utf8)
        for byte in wanted.dropFirst() { fallbacks.append(advance(fallbacks[fallbacks.count - 1], byte)) }
    }

    func isMatch(_ progress: Int) -> Bool { progress == wanted.count }

    /// - Parameter progress: 0, or the result for the previous piece.
    func advance(_ progress: Int, over piece: String) -> Int {
        if isMatch(progress) { return progress }
        return piece.lowercased().utf8.reduce(progress) { isMatch($0) ? $0 : advance($0, $1) }
    }

    private func advance(_ progress: Int, _ byte: UInt8) -> Int {
        var length = progress
        while length > 0, wanted[length] != byte { length = fallbacks[length] }
        return wanted[length] == byte ? length + 1 : 0
    }
}
