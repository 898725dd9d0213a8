import Logging

@testable import StellarAPI
@testable import StellarDaemon
@testable import StellarGossip
@testable import StellarPeers
@testable import StellarPlanning
@testable import StellarRPC
@testable import StellarState

/// A CA shared by all inputs, because creating one takes longer than running an input.
private let authority = try? CertificateAuthority.make(name: "fuzz")

/// Fuzzes the data that nodes and clients send to authenticate or join. The first byte selects the parser.
@Sendable func fuzzAccess(_ input: [UInt8]) {
    guard let first = input.first else { return }
    let bytes = Array(input.dropFirst())
    let text = String(decoding: bytes, as: UTF8.self)
    switch first % 9 {
    case 0:
        guard let token = try? JoinToken(text) else { return }
        require((try? JoinToken(token.text)) == token, "a token survives its text")
    case 1:
        guard let identity = AccessIdentity(uri: text) else { return }
        require(AccessIdentity(uri: identity.uri) == identity, "the name in a certificate survives its URI")
        let relayed = Requester(relayed: text, policy: PrivilegePolicy())?.relayed.flatMap(AccessIdentity.init)
        require(
            relayed.map { $0.role == identity.role && $0.apps == identity.apps } ?? true,
            "a relay keeps the limits"
        )
    case 2:
        guard let certificate = Certificate(pem: text) else { return }
        require(certificate.fingerprint.count == 32, "a certificate has a fingerprint")
        _ = certificate.uris.compactMap(AccessIdentity.init)
    case 3:
        // The public key of a joining node.
        guard
            let made = try? authority?.issue(subject: "a", uri: "stellar://c/node/a", isServer: true, publicKey: bytes)
        else { return }
        require(Certificate(pem: made)?.uris == ["stellar://c/node/a"], "a certificate has the name that was given")
    case 4:
        if let host = SSHHost(untrusted: text) {
            require(!host.destination.contains { "$`;'% ".contains($0) }, "an SSH address is safe in a shell")
        }
        guard let login = LoginFile(text) else { return }
        require(!login.addresses.isEmpty, "a login has an address")
    case 6: fuzzAdmission(bytes)
    case 7: fuzzAuthorizer(text)
    case 8: fuzzProof(bytes)
    default:
        guard let method = RPCMethod(path: text) else { return }
        // Only methods of the Access service are open to unauthenticated clients.
        let isOpen = MethodAccess.needed(for: method) == .everyone
        require(!isOpen || method.path.hasPrefix("/stellar.services.access.v1.Access/"), "others need a role")
    }
}

private let publicKey = (try? KeyPair().publicKey) ?? []

private func fuzzAdmission(_ bytes: [UInt8]) {
    guard let authority, let hello = try? AccessJoinRequest.Hello(serializedBytes: bytes),
        (try? Admissions.validate(hello)) != nil
    else { return }
    require((try? JoinToken(hello.token))?.isFor(authority) != true, "nobody guesses a token")
    let owner = AccessIdentity(cluster: "c", role: .node, name: hello.name)
    let made = (try? authority.issue(owner, publicKey: Array(hello.publicKey), expiry: 1)).flatMap(
        Certificate.init(pem:)
    )
    require(made?.uris.compactMap(AccessIdentity.init) == [owner], "an admitted host has its own name and no other")
}

/// The input is a method and the name in a certificate, one per line.
private func fuzzAuthorizer(_ text: String) {
    let lines = text.split(separator: "\n").map(String.init)
    guard lines.count == 2, let method = RPCMethod(path: lines[0]) else { return }
    let certificate = RPCPeerCertificate(
        subject: "",
        commonName: nil,
        alternativeNames: [.uri(lines[1])],
        fingerprint: ""
    )
    let caller = Caller.tls(.init(client: "", server: ""), certificate: certificate)
    var members = ClusterAuthorizer(cluster: "c", isRevoked: { _, _ in false }, logger: Logger(label: "fuzz"))
    guard (try? members.authorize(caller, calling: method)) != nil, MethodAccess.needed(for: method) != .everyone else {
        return
    }
    let needed = method.path.hasPrefix("/io.stellar.peer") ? "stellar://c/node/" : "stellar://c/"
    require(lines[1].utf8.starts(with: needed.utf8), "a caller is of the cluster, and only nodes call as nodes")
    members.isRevoked = { _, _ in true }
    require((try? members.authorize(caller, calling: method)) == nil, "a revoked certificate gets nothing")
}

private func fuzzProof(_ metadata: [UInt8]) {
    let claim = Alive(node: "a", incarnation: 1, address: .wildcard, port: 1, metadata: metadata, versions: nil)
    require(!KeyProof.accepts(claim, keys: [publicKey]), "nobody guesses a proof")
}
