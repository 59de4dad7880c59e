import ConclaveCommand

@main
enum ConclaveMain {
    static func main() async { await ConclaveCommand.main(probe: nil) }
}
