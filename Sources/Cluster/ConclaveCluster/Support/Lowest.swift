/// Keeps the lowest `limit` of many elements, in memory for twice as many.
struct Lowest<Element> {
    private let limit: Int
    private let isLower: (Element, Element) -> Bool
    private var elements: [Element] = []
    /// At least `limit` elements are not higher than this one.
    private var bound: Element?

    init(limit: Int, by isLower: @escaping (Element, Element) -> Bool) {
        self.limit = max(limit, 0)
        self.isLower = isLower
    }

    var sorted: [Element] { Array(elements.sorted(by: isLower).prefix(limit)) }

    /// False if the element is certainly not among the lowest.
    func admits(_ element: Element) -> Bool { limit > 0 && bound.map { isLower(element, $0) } != false }

    mutating func add(_ element: Element) {
        guard admits(element) else { return }
        elements.append(element)
        guard elements.count / 2 >= limit else { return }
        elements = sorted
        bound = elements.last
    }
}
