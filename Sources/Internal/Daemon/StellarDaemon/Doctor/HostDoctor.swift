import Glibc
import StellarSystem

/// Checks whether a host can be a node, and says how to fix each problem. It changes nothing, and needs no daemon.
package enum HostDoctor {
    /// Examines this host, which takes a few seconds.
    ///
    /// - Parameter configuration: The settings that the daemon has, or will have.
    package static func examine(for configuration: DaemonConfiguration) async -> [Finding] {
        var examiner: HostExaminer = HostExaminer(configuration: configuration)
        let isNew: Bool = geteuid() == 0 && access(configuration.identityPath, F_OK) != 0
        guard isNew, configuration.chosenOverlay == nil, await examiner.daemon() == .notRunning else {
            return await examiner.examine().findings
        }
        // A new node gets its overlay when it first starts.
        let attempt: Examination.Attempt = await examiner.wireGuardAttempt()
        guard let error = attempt.error else {
            examiner.configuration.savedOverlay = .wireguard
            return await examiner.examine().findings
        }
        let text: String = "this host can neither create nor join an encrypted cluster: \(error)"
        return await examiner.examine().findings + [Finding.warning(text, attempt.remedy)]
    }

    /// Asks the daemon for its problems and the number of other live nodes. `peers` is nil if it does not respond.
    package static func health(of configuration: DaemonConfiguration) async -> (peers: Int?, problems: [String]) {
        switch await HostExaminer(configuration: configuration).daemon() {
        case .notRunning: (nil, ["the daemon is not running"])
        case .silent(let reason): (nil, ["the daemon does not respond: \(reason)"])
        case .running(let problems, _, let peers): (peers, problems)
        }
    }

    /// Root's processes named `stellar` in this network namespace, with their arguments after the program name.
    package static func daemonProcesses() -> [(pid: Int32, arguments: [String])] {
        let network = Disk.linkTarget("/proc/self/ns/net")
        return ((try? Disk.names(in: "/proc")) ?? []).compactMap { Int32($0) }.sorted().compactMap { pid in
            var status = stat()
            // Any user can start a process with this name, and so can root in a container.
            guard ProcFile.read("/proc/\(pid)/comm") == "stellar\n", stat("/proc/\(pid)", &status) == 0,
                status.st_uid == 0, Disk.linkTarget("/proc/\(pid)/ns/net") == network,
                Disk.linkTarget("/proc/\(pid)/ns/pid") == Disk.linkTarget("/proc/self/ns/pid"),
                let command = ProcFile.commandLine(of: pid)
            else { return nil }
            return (pid, Array(command.dropFirst()))
        }
    }
}
