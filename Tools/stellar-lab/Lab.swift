import ArgumentParser
import FoundationEssentials
import StellarTestKit

/// A lab cluster's directory and name prefix, which are enough to find the cluster from another process.
struct Lab: ParsableArguments {
    @Option(help: "The directory for the lab's files. It must be new, or belong to an earlier lab.")
    var directory = "/var/lib/stellar-lab"

    @Option(help: "The prefix for the names of the lab's network namespaces.")
    var prefix = "stllab"

    func cluster(of count: Int, containerd: StellarCluster.Containerd = .none) -> StellarCluster {
        StellarCluster(count: count, containerd: containerd, directory: directory, prefix: prefix)
    }

    private var prefixFile: String { "\(directory)/prefix" }

    /// Creates the directory and saves the prefix in it, so that cleanup needs only the directory.
    func makeDirectory() throws {
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        try prefix.write(toFile: prefixFile, atomically: true, encoding: .utf8)
    }

    /// Finds the cluster of an earlier run from its directories. Returns nil if there is none.
    func present() -> StellarCluster? {
        guard let names = try? FileManager.default.contentsOfDirectory(atPath: directory) else { return nil }
        var earlier = self
        if let prefix = try? String(contentsOfFile: prefixFile, encoding: .utf8) { earlier.prefix = prefix }
        return earlier.cluster(of: (names.compactMap { Int($0) }.max() ?? -1) + 1)
    }

    /// The number of removal attempts. A shim that is being killed briefly keeps its mount.
    static let attempts = 50

    /// Removes the cluster.
    ///
    /// - Throws: An error if anything could not be removed.
    func clean() async throws {
        guard let cluster = present() else { return }
        for _ in 0..<Self.attempts {
            await cluster.remove()
            try? FileManager.default.removeItem(atPath: directory)
            guard FileManager.default.fileExists(atPath: directory) else { return }
            try await Task.sleep(for: .milliseconds(200))
        }
        throw ValidationError(
            "cannot remove \(directory): it is in use; find the processes with: fuser -vm \(directory)"
        )
    }
}

extension StellarCluster.Containerd: ExpressibleByArgument {}
