// Pulls an image, runs it on containerd, prints its output and exits with its status. Needs root.
//
//     RunContainer /run/containerd/containerd.sock example alpine sh -c 'echo $GREETING'

import Glibc
import StellarCore
import StellarRuntime

let arguments = CommandLine.arguments
guard arguments.count >= 4 else {
    print("usage: RunContainer SOCKET NAMESPACE IMAGE [COMMAND...]")
    exit(2)
}
let socket = arguments[1]
let namespace = arguments[2]
let name = arguments[3]
let command = Array(arguments.dropFirst(4))
var exitCode: UInt32 = 125

// snippet: run-container
let runtime = ContainerRuntime(address: socket, namespace: namespace)
do {
    let image = try await runtime.pull(name) { progress in
        guard progress.kind == .layer else { return }
        print(progress.digest.prefix(19), progress.state, "\(progress.offset)/\(progress.total) bytes")
    }
    print("pulled \(image.name)")

    var container = ContainerSpecification(id: "example-\(getpid())", image: image.name, command: command)
    container.process.env = ["GREETING=hello"]
    container.mounts = [Mount(source: "/etc/os-release", destination: "/host-release", options: ["ro"])]
    container.resources = Resources(cpuMillis: 500, memory: 256 << 20)

    let status = try await runtime.run(container) { print($0.text, terminator: "") }
    print("exited with status \(status.code)")
    exitCode = status.code
} catch let error as StellarError {
    print("\(error.code): \(error.message)")
}
await runtime.close()
// snippet: end
exit(Int32(clamping: exitCode))
