import ArgumentParser
import StellarAPI
import StellarCore
import StellarPlatform
import SwiftProtobuf

/// The options that give the cluster access to a backup location.
struct BackupStorageOptions: ParsableArguments {
    private typealias Credentials = [StorageURL.Credential: String]

    @Option(help: .init("Read the backup password from this file, or set STELLAR_BACKUP_PASSWORD.", valueName: "file"))
    var passwordFile: String?

    @Option(name: .customLong("s3-ca"), help: .init("The S3 server's private CA certificate.", valueName: "file"))
    var certificateAuthority: String?

    @Option(help: .init("The private SSH key for SFTP. Every node gets a copy.", valueName: "file"))
    var sftpKey: String?

    @Option(help: .init("The SFTP server's public key. By default, its current key is pinned.", valueName: "file"))
    var sftpHostKey: String?

    /// Whether any of the options is given.
    var hasFiles: Bool { [passwordFile, certificateAuthority, sftpKey, sftpHostKey].contains { $0 != nil } }

    /// Collects the password and credentials.
    ///
    /// - Parameter needsPassword: whether to prompt for a password that was not given. Otherwise it stays empty.
    func storage(at url: String, needsPassword: Bool) throws -> BackupStorage {
        var storage = BackupStorage()
        storage.url = url
        let location: StorageURL
        do {
            location = try StorageURL(url, endpoint: variable("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"))
        } catch {
            throw Failure(error.message)
        }
        // Nodes do not have this machine's variables.
        if location != (try? StorageURL(url)) { storage.url = location.text }
        let credentials: Credentials =
            switch location {
            case .s3: try s3Credentials()
            case .sftp(let server, _, _): [.sshKey: try privateKey(), .sshHostKeys: try hostKeys(of: server)]
            case .directory: [:]
            }
        for (key, value) in credentials { storage.credentials[key.rawValue] = value }
        storage.password = try password(isNeeded: needsPassword)
        return storage
    }

    private func password(isNeeded: Bool) throws -> String {
        var text = try passwordFile.map(read) ?? variable("STELLAR_BACKUP_PASSWORD")
        if text == nil, !isNeeded { return "" }
        if text == nil, Console.current.isInputTerminal {
            text = String(decoding: try Console.current.readSecret(prompt: "Backup password"), as: UTF8.self)
        }
        // restic also ignores the white space around a password in a file.
        var password = (text ?? "").drop(while: \.isWhitespace)
        while password.last?.isWhitespace == true { password.removeLast() }
        guard !password.isEmpty else {
            throw Failure("the backup password is missing or empty; use --password-file or STELLAR_BACKUP_PASSWORD")
        }
        return String(password)
    }

    private func s3Credentials() throws -> Credentials {
        guard let id = variable("AWS_ACCESS_KEY_ID"), let secret = variable("AWS_SECRET_ACCESS_KEY") else {
            throw Failure("S3 storage needs an access key; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
        }
        guard variable("AWS_SESSION_TOKEN") == nil else {
            throw Failure("backups would stop when AWS_SESSION_TOKEN expires; unset it, and use a permanent access key")
        }
        var credentials: Credentials = [.accessKey: id, .secretKey: secret]
        credentials[.region] = variable("AWS_REGION", "AWS_DEFAULT_REGION")
        credentials[.certificateAuthority] = try certificateAuthority.map(read)
        return credentials
    }

    /// There is no default, because the user's own key usually opens much more than the backups.
    private func privateKey() throws -> String {
        guard let sftpKey else {
            throw Failure(
                "SFTP storage needs an SSH key, of which every node gets a copy; pass it with --sftp-key",
                notes: [
                    "For existing backups, pass the key that you set them up with.",
                    "Otherwise create a key just for backups: ssh-keygen -t ed25519 -N '' -f backup-key",
                    "Then allow it on the SFTP server: ssh-copy-id -s -i backup-key USER@HOST",
                ]
            )
        }
        let key = try read(sftpKey)
        guard try Program("ssh-keygen").output(of: ["-y", "-P", "", "-f", sftpKey], input: []).status == 0 else {
            throw Failure("cannot use \(sftpKey): it must be a private SSH key with mode 600 and no passphrase")
        }
        return key
    }

    private func hostKeys(of server: StorageURL.Server) throws -> String {
        if let sftpHostKey {
            guard let keys = Self.publicKeys(in: try read(sftpHostKey)) else {
                throw Failure("\(sftpHostKey) has no public SSH key; use the server's ssh_host_ed25519_key.pub")
            }
            return keys
        }
        let port = server.port ?? 22
        let lookup = ["-c", "ssh-keygen -F \"$0\" 2>/dev/null", port == 22 ? server.host : "[\(server.host)]:\(port)"]
        if let keys = Self.publicKeys(in: try Program("sh").output(of: lookup, input: []).output) { return keys }
        let scan = ["-c", "ssh-keyscan -p \(port) \"$0\" 2>/dev/null", server.host]
        guard let keys = Self.publicKeys(in: try Program("sh").output(of: scan, input: []).output) else {
            throw Failure("cannot get the host key of \(server.host); check the address, or use --sftp-host-key")
        }
        let fingerprints = try Program("ssh-keygen").output(of: ["-l", "-f", "-"], input: Array(keys.utf8)).output
        Console.current.note("Pinning the host keys of \(server.host):\n\(fingerprints.dropLast())")
        return keys
    }

    /// Extracts lines of the form `TYPE BASE64` from a public key or known_hosts file; nil if there are none.
    private static func publicKeys(in text: String) -> String? {
        let lines = text.split(whereSeparator: \.isNewline).filter { $0.first != "#" && $0.first != "@" }
        let keys = lines.compactMap { line in
            let words = line.split(separator: " ")
            return zip(words, words.dropFirst()).first { $1.starts(with: "AAAA") }.map { "\($0) \($1)\n" }
        }
        return keys.isEmpty ? nil : keys.joined()
    }

    private func variable(_ names: String...) -> String? {
        names.compactMap { environmentVariable($0) }.first { !$0.isEmpty }
    }

    private func read(_ path: String) throws -> String {
        let limit = StorageURL.maximumSecretsSize
        let bytes: [UInt8]
        do {
            bytes = try path == "-" ? Console.current.readIn(limit) : FileBytes.read(path, limit: limit)
        } catch {
            throw Failure("cannot read \(path): \(error)")
        }
        guard let text = String(validating: bytes, as: UTF8.self) else { throw Failure("\(path) is not a text file") }
        return text
    }
}
