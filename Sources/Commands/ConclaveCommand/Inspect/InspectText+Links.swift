import ConclaveAdmin
import ConclaveInspector

extension InspectText {
    /// For the reporting server, its setting. Empty if there is no link.
    static func link(to server: StatusReport.Server, in cluster: StatusReport.Cluster) -> String {
        if server.id == cluster.id { return "encryption \(cluster.encryption)" }
        guard server.isConnected else { return "" }
        return server.isEncrypted ? "encrypted" : "not encrypted"
    }

    static func refusals(_ cluster: StatusReport.Cluster) -> String {
        let rows = cluster.refusals.map { refusal in
            let server = refusal.server.map { "server \($0) at " } ?? ""
            return [
                "\(refusal.isInbound ? "from" : "to") \(server)\(refusal.address)",
                refusal.isByPeer ? "the peer" : "this server", "\(refusal.count)", "\(refusal.ageSeconds) s ago",
                refusal.message,
            ]
        }
        return rows.isEmpty
            ? "" : "\n" + AdminTable(["connection", "refused by", "times", "last", "reason"], rows).text
    }
}
