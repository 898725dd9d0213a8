import StellarSystem

/// The nft(8) program.
enum NFTProgram {
    /// Runs commands as one transaction, and returns their output.
    static func run(_ commands: [String]) async throws -> String {
        let path = try await BlockingThreads.run { try ProgramSearch.require("nft", from: "nftables") }
        return try await ProgramRun.output(
            of: path,
            ["-f", "-"],
            input: commands.joined(separator: "\n") + "\n",
            command: "nft"
        )
    }
}
