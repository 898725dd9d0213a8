@testable import StellarCLI

/// Fuzzes the output of `node.sh facts`: a description of the host, followed by its configuration file.
@Sendable func fuzzHost(_ input: [UInt8]) {
    guard let host = try? HostDescription(parsing: String(decoding: input, as: UTF8.self), host: "h") else { return }
    _ = (
        host.obstacles, host.network.preferred, host.network.publicAddresses, host.listener(on: 80),
        host.configuration.address
    )
    var configuration = host.configuration
    configuration.inherit(from: host.configuration)
    require(NodeConfiguration(configuration.text) != nil, "a changed configuration can be read again")
}
