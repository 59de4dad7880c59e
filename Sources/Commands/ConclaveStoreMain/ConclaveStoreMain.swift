import ConclaveLauncher

/// `conclave` without `sim`, `torture`, `check` and `inspect`. `Scripts/cluster` builds it for a quick first start.
@main
enum ConclaveStoreMain {
    static func main() async { await StoreCommand.main(probe: nil, tools: nil) }
}
