import Glibc
import StellarRuntime
import Synchronization

/// How both rsyncs run one step of a transfer. The default suits every receiver.
package struct TransferMode: Sendable, Hashable {
    /// An algorithm, by rsync's name for it.
    package enum Compression: String, Sendable {
        case zstd
        case zlibx

        /// The algorithms of each rsync by its path, with the version of the file that listed them.
        private static let known: Mutex<[String: (version: Int, algorithms: Set<Compression>)]> = Mutex([:])

        /// The algorithms of this host's rsync, which depend on how it was built.
        package static func installed() async -> Set<Compression> {
            guard let path = try? HostProgram.path(of: "rsync") else { return [] }
            return await listed(by: path)
        }

        /// Runs the rsync at `path`, unless that file has answered before.
        static func listed(by path: String) async -> Set<Compression> {
            var status: stat = stat()
            guard stat(path, &status) == 0 else { return [] }
            let version: Int = status.version()
            if let earlier = known.withLock({ $0[path] }), earlier.version == version { return earlier.algorithms }
            guard let end = try? await HostProgram.run("rsync", command: [path, "--version"], input: []),
                end.status == 0
            else { return [] }
            let algorithms: Set<Compression> = listed(inVersionText: end.output)
            known.withLock { $0[path] = (version: version, algorithms: algorithms) }
            return algorithms
        }

        static func listed(inVersionText text: String) -> Set<Compression> {
            let lines: ArraySlice<Substring> = text.split(separator: "\n").drop { $0 != "Compress list:" }
            let names: [Substring] = lines.dropFirst().first?.split(separator: " ") ?? []
            return Set(names.compactMap { Compression(rawValue: String($0)) })
        }
    }

    /// Leaves a busy service about three times the CPU time that rsync gets, without starving the transfer.
    private static let backgroundNiceness: Int = 5

    package var compression: Compression?
    /// Whether to skip the search for the parts of a file that the receiver has.
    package var sendsWholeFiles: Bool
    /// Whether rsync gives way to other processes, because no stopped service waits for it.
    package var isBackground: Bool

    package init(compression: Compression? = nil, sendsWholeFiles: Bool = false, isBackground: Bool = false) {
        self.compression = compression
        self.sendsWholeFiles = sendsWholeFiles
        self.isBackground = isBackground
    }

    /// The options for rsync on both sides. Naming the algorithm turns off rsync's own negotiation, which could end with zlib on
    /// a fast link.
    var options: [String] {
        let compressing: [String] =
            compression.map { ["--compress-choice=\($0.rawValue)", "--compress-level=1"] } ?? []
        return compressing + (sendsWholeFiles ? ["--whole-file"] : [])
    }

    func sandbox(writable: [String] = [], readable: [String] = []) -> Sandbox {
        Sandbox(writable: writable, readable: readable, niceness: isBackground ? Self.backgroundNiceness : 0)
    }
}
