import Glibc
import StellarSystem

/// An S3 server that checks credentials (`rclone serve s3`). It stops when it is released. Needs `Requirement.s3`.
package struct S3Server: Sendable {
    /// Has rclone and a recent restic.
    package static let programs = Checkout.path(".build/s3/bin")
    /// The variables that a client needs.
    package static let credentials = ["AWS_ACCESS_KEY_ID": "stellar", "AWS_SECRET_ACCESS_KEY": "open-sesame"]

    /// The backup location of its bucket.
    package let url: String
    /// The directory with the bucket's objects.
    package let bucket: String
    /// The path of the CA certificate; nil without TLS.
    package private(set) var authority: String?
    package let process: BackgroundProcess

    /// Starts a server.
    ///
    /// - Parameter wrapper: a command that runs its arguments in another network namespace.
    package init(
        in directory: String,
        host: String = "127.0.0.1",
        wrapper: [String] = [],
        tls: Bool = false
    ) async throws {
        let address = "\(host):\(try LoopbackPort.free())"
        let origin = "\(tls ? "https" : "http")://\(address)"
        url = "s3:\(origin)/backups"
        bucket = "\(directory)/s3/backups"
        try Disk.makeDirectory(bucket)
        var command = wrapper + ["\(Self.programs)/rclone", "serve", "s3", "\(directory)/s3", "--addr", address]
        command += ["--auth-key", "stellar,open-sesame", "--config", "/dev/null"]
        if tls {
            let files = try await TestAuthority(directory: directory)
            let server = try await files.issue("s3", names: ["IP:127.0.0.1", "DNS:localhost"], for: .server)
            command += ["--cert", server.certificate, "--key", server.key]
            authority = files.certificate
        }
        process = try BackgroundProcess(command[0], Array(command.dropFirst()), log: "\(directory)/s3.log")
        let probe = wrapper + ["curl", "--silent", "--insecure", "--noproxy", "*", origin]
        try await eventually("an S3 server responds at \(address)") {
            try await ChildProcess.run(probe[0], Array(probe.dropFirst())).status == 0
        }
    }
}

extension Requirement {
    /// The programs of ``S3Server``.
    package static let s3 = Requirement("s3", remedy: "install micromamba, and run scripts/test/fetch-s3.sh") {
        access("\(S3Server.programs)/rclone", X_OK) == 0
    }
}
