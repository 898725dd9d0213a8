@testable import StellarCore

/// Fuzzes the parsing of backup locations and host paths.
@Sendable func fuzzStorageURL(_ input: [UInt8]) {
    if let path = NodePath(String(decoding: input, as: UTF8.self)) {
        require(NodePath(path.description) == path, "the standard spelling names the same directory")
    }
    guard let url = try? StorageURL(String(decoding: input, as: UTF8.self)) else { return }
    require((try? StorageURL(url.text)) == url, "the standard spelling names the same location")
    guard case .sftp(let server, let user, _) = url else { return }
    require(server.host.first != "-" && user.first != "-", "ssh gets no options from a location")
}
