// Opens the data of the README's bank in the same way, and keeps an inspector open for Scripts/scenarios/recipes.
import ConclaveInspector
import Foundation

struct Account: DurableBehavior {
    static let kind = "account"
    enum Message: Codable { case credit(Int) }
    var balance = 100

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
        switch message {
        case .credit(let amount): balance += amount
        }
    }
}

let system = ActorSystem("bank")
let cluster = try await ActorCluster(directory: "bank-data", in: system)
_ = try cluster.host(Account.self)
let password = ProcessInfo.processInfo.environment["INSPECTOR_PASSWORD"].map { Secret($0) }
let inspector = try Inspector.start(
    on: .loopback(port: 0),
    in: system,
    cluster: cluster,
    password: password,
    allowsChanges: true
)
FileHandle.standardOutput.write(Data("inspector at http://127.0.0.1:\(inspector.address.port)/\n".utf8))
// The script ends this process. The sleep in real time only limits its life if the script is killed.
try await Task.sleep(for: .seconds(1800))
