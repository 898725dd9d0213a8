import Glibc
package import StellarCore
import StellarSystem

/// The ACME certificate authority that Caddy orders certificates from (RFC 8555).
package struct ACMEAuthority: Sendable, Hashable {
    /// The ACME directory URL; empty for Let's Encrypt.
    package var directory = ""
    /// The path of a PEM file with the roots for verifying the CA's server; empty to use the host's trust store.
    var roots = ""
    /// The account's contact address; may be empty.
    var email = ""
    /// The external account binding, as `KEYID:KEY` or the path of a file that contains it.
    var account = ""

    package init(directory: String = "", roots: String = "", email: String = "", account: String = "") {
        self.directory = directory
        self.roots = roots
        self.email = email
        self.account = account
    }

    private static let rootsFile = "acme-roots.pem"

    /// Copies ``roots`` into `<DataDir>/proxy`, where Caddy's user can read it.
    func copyRoots(to dataDirectory: String) throws {
        let copy = "\(dataDirectory)/\(Self.rootsFile)"
        guard !roots.isEmpty, let text = ProcFile.read(roots) else {
            unlink(copy)
            return
        }
        guard ProcFile.read(copy) != text else { return }
        try Disk.makeDirectory(dataDirectory)
        try Disk.replace(copy, with: text)
        chmod(copy, 0o644)
    }

    /// The issuer for Caddy's configuration. TLS-ALPN is disabled, because other nodes can answer only HTTP challenges.
    package var issuer: JSONNode {
        let challenges: JSONNode = .dictionary([("tls-alpn", .dictionary([("disabled", .flag(true))]))])
        var members: [(String, JSONNode)] = [("module", .text("acme")), ("challenges", challenges)]
        if !directory.isEmpty { members.append(("ca", .text(directory))) }
        if !roots.isEmpty {
            members.append(("trusted_roots_pem_files", .texts(["\(CaddyUser.dataPath)/\(Self.rootsFile)"])))
        }
        if !email.isEmpty { members.append(("email", .text(email))) }
        if let (id, key) = binding {
            let account: JSONNode = .dictionary([("key_id", .text(id)), ("mac_key", .text(key))])
            members.append(("external_account", account))
        }
        return .dictionary(members)
    }

    /// The CA's directory name in Caddy's storage, such as `acme-v02.api.letsencrypt.org-directory`.
    var folder: String {
        let url = directory.isEmpty ? "https://acme-v02.api.letsencrypt.org/directory" : directory
        let place = url[(url.firstRange(of: "://")?.upperBound ?? url.startIndex)...].prefix { !"?#".contains($0) }
        return place.pathParts.joined(separator: "-").replacing(":", with: "-").lowercased()
    }

    /// A copy without the account key, for display.
    var withoutKey: ACMEAuthority {
        var copy = self
        if let (id, _) = binding { copy.account = "\(id):hidden" }
        return copy
    }

    /// The parsed external account binding (RFC 8555, section 7.3.4).
    private var binding: (id: String, key: String)? {
        let text = account.hasPrefix("/") ? ProcFile.read(account) ?? "" : account
        let parts = text.filter { !$0.isWhitespace }.split(separator: ":", maxSplits: 1).map(String.init)
        return parts.count == 2 ? (parts[0], parts[1]) : nil
    }

    /// A description of the first invalid setting; nil if all are valid.
    package var problem: String? {
        if !roots.isEmpty, access(roots, R_OK) != 0 { return "ProxyACMERoots: cannot read \(roots)" }
        if !account.isEmpty, binding == nil { return "ProxyACMEAccount: expected the form KEYID:KEY" }
        return nil
    }
}
