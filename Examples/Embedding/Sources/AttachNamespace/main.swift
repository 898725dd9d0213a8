// Attaches a network namespace to a new bridge, and serves a DNS name for it. Run as root: AttachNamespace [NAME]

import Dispatch
import Glibc
import StellarCore
import StellarNet

/// Reads on another thread, because a task must not block.
func waitForEnter() async {
    fflush(nil)
    _ = await withCheckedContinuation { continuation in
        DispatchQueue.global().async { continuation.resume(returning: readLine()) }
    }
}

let name = CommandLine.arguments.dropFirst().first ?? "web"

do {
    // snippet: attach
    let subnet = try IPv4Subnet.parse("10.88.7.0/24")
    try await ContainerNetwork.withNetwork(.init(bridge: "example0", subnet: subnet)) { network in
        let attachment = try await network.attach(name)
        guard let address = attachment.address, let gateway = attachment.gateway else { return }

        let zone = LiveZone()
        try zone.set([Record(type: .a, name: "\(name).lab.test", value: "\(address)")])
        let nameserver = Nameserver(.init(address: gateway, clients: [subnet], domain: "lab.test"), zone: zone)
        try await nameserver.start()

        print("\(name).lab.test is \(address). Try this, then press Enter:")
        print("nsenter --net=\(attachment.namespacePath) dig +short @\(gateway) \(name).lab.test")
        await waitForEnter()
        await nameserver.stop()
    }
    // snippet: end
} catch {
    print("Error: \(error)")
    exit(1)
}
