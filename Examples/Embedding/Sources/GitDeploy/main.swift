// Builds and deploys each new commit of a Git clone's branch, and reports when the app has drifted from it. A commit that has
// failed is not tried again, even after a restart. It keeps going if a node fails.
// Usage, in the clone: GitDeploy LOGIN-FILE INTERVAL-SECONDS

import Glibc
import StellarClient
import StellarCompose
import StellarCore

func log(_ text: String) {
    print(text)
    fflush(nil)
}

/// Runs Git in the current directory, and returns the first line of its output.
@discardableResult
func git(_ arguments: String) throws -> String {
    var line = [UInt8](repeating: 0, count: 256)
    guard let pipe = popen("git \(arguments)", "r") else { throw StellarError(.unavailable, "cannot run git") }
    let count = fread(&line, 1, line.count, pipe)
    guard pclose(pipe) == 0 else { throw StellarError(.unavailable, "git \(arguments) failed") }
    return String(decoding: line.prefix(count).prefix { $0 != UInt8(ascii: "\n") }, as: UTF8.self)
}

struct Bot {
    let client: ClusterClient
    var reportedDrift: [DeployPlan.Change]?

    mutating func step() async throws {
        try git("pull --quiet --ff-only")
        let commit = try git("rev-parse HEAD")
        // The clone's configuration remembers the last commit and its outcome.
        switch try git("config --default '' stellar.last") {
        case "failed-\(commit)": return
        case "deployed-\(commit)": return try await reportDrift()
        default: try git("config stellar.last \(try await deploy(commit) ? "deployed" : "failed")-\(commit)")
        }
        reportedDrift = nil
    }

    /// Returns whether the commit works. Throws if that is not known, because the cluster could not be reached.
    func deploy(_ commit: String) async throws -> Bool {
        do {
            let result = try await client.deploy(client.project()) { event in
                if case .image(.output(let line)) = event { log("build: \(line)") }
            }
            log("deployed \(commit) as version \(result.version)")
            return true
        } catch let error as StellarError
            where [.unavailable, .deadlineExceeded, .unauthenticated].contains(error.code)
        {
            throw error
        } catch {
            log("failed \(commit): \(error)")
            return false
        }
    }

    mutating func reportDrift() async throws {
        // snippet: plan
        let plan = try await client.prepare(client.project()).plan()
        let drift = plan.isEmpty ? nil : plan.changes
        // snippet: end
        defer { reportedDrift = drift }
        guard let drift, drift != reportedDrift else { return }
        let steps = plan.steps.filter { $0.action != .keep }.map { "\($0.action) \($0.name)" }
        log("drift: a deploy would " + (drift.map { "set \($0.field) of \($0.name)" } + steps).joined(separator: ", "))
    }
}

let arguments = CommandLine.arguments
guard arguments.count == 3, let interval = UInt32(arguments[2]) else {
    log("usage: GitDeploy LOGIN-FILE INTERVAL-SECONDS")
    exit(1)
}

do {
    try await ClusterClient.withClient(to: .login(file: arguments[1])) { client in
        var bot = Bot(client: client)
        while true {
            do { try await bot.step() } catch { log("error: \(error)") }
            try await Task.sleep(for: .seconds(interval))
        }
    }
} catch {
    log("\(error)")
    exit(1)
}
