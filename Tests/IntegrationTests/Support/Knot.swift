import StellarTestKit

/// A DNS server for `example.test`, which accepts updates that are signed with the TSIG key `stellar`.
enum Knot {
    /// The hub's address.
    static let address = "10.77.0.254"
    static let key = "c3RlbGxhci10ZXN0LWtleS1zdGVsbGFyLXRlc3Qta2V5"

    static func start(in cluster: StellarCluster) throws -> BackgroundProcess {
        let directory = cluster.directory
        let configuration = """
            server:
              listen: \(address)@53
              rundir: \(directory)
            database:
              storage: \(directory)
            key:
              - id: stellar
                algorithm: hmac-sha256
                secret: \(key)
            acl:
              - id: update
                key: stellar
                action: update
            zone:
              - domain: example.test
                file: \(directory)/zone
                acl: update

            """
        let zone = "@ 60 SOA ns.test. admin.test. 1 60 60 60 60\n@ 60 NS ns.test.\n"
        try TemporaryDirectory.write(configuration.utf8, to: "\(directory)/knot.conf")
        try TemporaryDirectory.write(zone.utf8, to: "\(directory)/zone")
        return try BackgroundProcess(
            "nsenter",
            ["--net=/run/netns/\(cluster.hub)", "/usr/sbin/knotd", "-c", "\(directory)/knot.conf"],
            log: "\(directory)/knot.log"
        )
    }
}
