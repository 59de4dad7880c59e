import ConclaveInspector
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCommand

@Suite("conclave inspect: links", .admitted(.realTime)) struct InspectLinksTests {
    private func lines(
        _ links: [Bool] = [false],
        refusals: String = "",
        sizes: String = #"{"stateBytes":0,"keyLimitBytes":0,"indexBytes":0,"warnings":[],"largestKeys":[]}"#,
        more: String = ""
    ) throws -> [String] {
        let servers = links.enumerated().map { place, isEncrypted in
            #"{"id":\#(place + 1),"isVoter":true,"isActive":true,"isConnected":true,"messagesSent":0,"#
                + #""messagesReceived":0,"queuedBytes":0,"isEncrypted":\#(isEncrypted)}"#
        }
        let json = """
            {"id":1,"hasMajority":true,"servers":[\(servers.joined(separator: ","))],"singletons":[],"names":0,
            "turns":{},"jobAttempts":{},"encryption":"preferred","refusals":[\(refusals)],"sizes":\(sizes)\(more)}
            """
        let text = InspectText.cluster(try JSONDecoder().decode(StatusReport.Cluster.self, from: Data(json.utf8)))
        return text.split(separator: "\n").map { $0.split(separator: " ").joined(separator: " ") }
    }

    @Test("the sizes follow the servers, and a key stays text")
    func sizes() throws {
        let sizes =
            #"{"stateBytes":1572864,"keyLimitBytes":262144,"indexBytes":0,"warnings":["near\u001b"],"#
            + #""largestKeys":[{"kind":"cart","key":"\u001b[2J","bytes":204800}]}"#
        let shown = try lines(sizes: sizes)
        #expect(shown.contains("all state 1.5 MiB none"))
        #expect(shown.contains { $0.hasPrefix("largest key of cart: ") && $0.hasSuffix(" 200 KiB 256 KiB") })
        #expect(shown.last == #"warning: near\u001b"# && !shown.joined().contains("\u{1B}"))
    }

    @Test("each link shows whether it is encrypted, and a refusal stays one line of text")
    func links() throws {
        let refusal =
            #"{"server":4,"address":"\u001b[2J\n","isInbound":false,"isByPeer":true,"reason":"secret","#
            + #""message":"the secrets differ","count":3,"ageSeconds":2}"#
        let shown = try lines([true, true, false], refusals: refusal)
        #expect(shown[2].hasSuffix("0 encryption preferred") && shown[3].hasSuffix("0 encrypted"))
        #expect(shown[4].hasSuffix("0 not encrypted"))
        #expect(shown[6] == #"to server 4 at \u001b[2J\n the peer 3 2 s ago the secrets differ"#)
    }

    @Test("a failed snapshot is shown with its cause, on one line")
    func snapshotFailure() throws {
        let shown = try lines(more: #","snapshotFailure":"no\nspace""#)
        #expect(shown[1] == #"the last snapshot of server 1 has failed, so its log grows: no\nspace"#)
        #expect(try !lines().joined().contains("snapshot"))
    }
}
