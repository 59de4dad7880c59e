import ConclaveCluster

/// The part of a profile that both builds know.
struct ProfileCard: Codable, Sendable {
    static let kind = "profile"
    static let timerName = "grant"

    var visitCount = 0
    /// How many of the handled messages had a bonus, whether or not the build could read it.
    var bonusCount = 0
    var isGrantPlanned = false

    mutating func visit(hasBonus: Bool) {
        visitCount += 1
        if hasBonus { bonusCount += 1 }
    }

    mutating func grant(hasBonus: Bool) {
        isGrantPlanned = false
        if hasBonus { bonusCount += 1 }
    }
}

/// A profile's reply.
struct ProfileView: Codable, Sendable {
    let card: ProfileCard
    /// Nil from the old build.
    var points: Int?
}

/// A profile in the old build.
struct OldProfile: DurableBehavior {
    static let kind = ProfileCard.kind

    enum Message: Codable, Sendable {
        case visit(hasBonus: Bool, Reply<ProfileView>)
        case planGrant(after: Duration, Reply<ProfileView>)
        case grant(hasBonus: Bool)
    }

    var card = ProfileCard()

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch consume message {
        case .visit(let hasBonus, let reply):
            card.visit(hasBonus: hasBonus)
            reply(ProfileView(card: card))
        case .planGrant(let delay, let reply):
            card.isGrantPlanned = true
            try turn.startTimer(ProfileCard.timerName, after: delay, send: .grant(hasBonus: false))
            reply(ProfileView(card: card))
        case .grant(let hasBonus): card.grant(hasBonus: hasBonus)
        }
    }
}

/// The new build adds a field to the state, and an optional one to two messages. Each bonus is one point.
struct NewProfile: DurableBehavior {
    static let kind = ProfileCard.kind

    enum Message: Codable, Sendable {
        case visit(hasBonus: Bool, bonus: Int?, Reply<ProfileView>)
        case planGrant(after: Duration, Reply<ProfileView>)
        case grant(hasBonus: Bool, bonus: Int?)
    }

    var card = ProfileCard()
    var points = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch consume message {
        case .visit(let hasBonus, let bonus, let reply):
            card.visit(hasBonus: hasBonus)
            points += bonus ?? 0
            reply(ProfileView(card: card, points: points))
        case .planGrant(let delay, let reply):
            card.isGrantPlanned = true
            try turn.startTimer(ProfileCard.timerName, after: delay, send: .grant(hasBonus: true, bonus: 1))
            reply(ProfileView(card: card, points: points))
        case .grant(let hasBonus, let bonus):
            card.grant(hasBonus: hasBonus)
            points += bonus ?? 0
        }
    }
}

extension ProfileView {
    /// - Parameters:
    ///   - key: the sender of this reply.
    ///   - visitCount: the least number of visits that the call must see.
    ///   - hadBonus: whether the call had a bonus.
    func check(of key: String, visitCount: Int, hadBonus: Bool) throws(Violation) {
        func violation(_ finding: String) -> Violation { Violation(checker: "builds", finding: finding) }
        if card.visitCount < visitCount { throw violation("\(key) has \(card.visitCount) of \(visitCount) visits") }
        if hadBonus, points == nil { throw violation("the old build ran a message with a bonus for \(key)") }
        if let points, points != card.bonusCount {
            throw violation("\(key) has \(points) points after \(card.bonusCount) bonuses")
        }
    }
}
