// Deploys a compose project to the cluster that sctl uses, shows the progress, and prints the last log lines.
// Usage: DeployProject [DIRECTORY]

import Glibc
import StellarClient
import StellarCompose
import StellarCore

let directory = CommandLine.arguments.dropFirst().first ?? "."

do {
    // snippet: deploy
    try await ClusterClient.withClient { client in
        let project = try await client.project(in: directory)
        let result = try await client.deploy(project) { event in
            switch event {
            case .status(let status): print(status.replica?.description ?? status.service, status.state)
            case .pull(let pull): print(pull.image, pull.state, "\(pull.completedBytes) of \(pull.totalBytes) bytes")
            case .upload(let source, let sent, let total): print(source, "\(sent) of \(total) bytes")
            case .image(let step): print(step)
            case .message(let text), .warning(let text): print(text)
            }
        }
        print("deployed version \(result.version)", result.urls.map(\.url))

        for try await line in client.logs(of: project.app.name, last: 10) {
            print("\(line.replica) | \(line.text)")
        }
    }
    // snippet: end
} catch let error as DeployError {
    print("\(error.outcome): \(error)")
    exit(2)
} catch {
    print(error)
    exit(1)
}
