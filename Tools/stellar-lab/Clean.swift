import ArgumentParser

struct Clean: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Remove the lab cluster, whatever state it is in."
    )

    @OptionGroup var lab: Lab

    func run() async throws {
        guard lab.present() != nil else {
            print("lab: no cluster to remove")
            return
        }
        try await lab.clean()
        print("lab: removed")
    }
}
