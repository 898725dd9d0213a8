package import StellarCore
import StellarPlatform
import StellarRPC
import SystemPackage

/// A saved connection to a cluster: a file in `~/.config/stellar/contexts` that holds a login or an address.
///
/// The symlink `~/.config/stellar/login` points to the current context. The addresses that a context learns are kept
/// in `~/.config/stellar/addresses`, so that updating them cannot damage a login's key or the user's own entries.
package struct SavedContext: Sendable {
    package enum Content: Sendable, Equatable {
        case login(LoginFile)
        case address(String)
    }

    package static let defaultName = "default"
    private static let (header, mark) = ("stellar context", "address: ")
    /// Begins a line such as `node: ssh://root@10.0.1.33 web-1`.
    private static let nodeMark = "node: "

    package var name: String
    package var path: String
    package var content: Content
    /// The SSH address of each node that was installed from this machine, by node name.
    package var ownNodes: [String: SSHHost] = [:]

    /// The SSH address of each node, by name. The user's own entries override the cluster's.
    package var nodes: [String: SSHHost] {
        let learned = learned
        return learned.ssh.merging(learned.unshared) { $1 }.compactMapValues { SSHHost($0) }.merging(ownNodes) { $1 }
    }

    /// Whether the context has a client certificate.
    package var isLogin: Bool {
        if case .login = content { true } else { false }
    }

    /// The cluster's ID; empty if it is not known.
    package var cluster: String {
        if case .login(let login) = content { login.cluster } else { learned.cluster }
    }

    /// The context's address, for display.
    package var target: String {
        switch content {
        case .login(let login): learned.last ?? "\(login.addresses[0])"
        case .address(let address): learned.last ?? address
        }
    }

    package func endpoint() throws(StellarError) -> StellarEndpoint { try .of(self) }

    /// Records a node's SSH address, or forgets it if `host` is nil. The next connection tells the cluster a new address.
    package func setHost(_ host: SSHHost?, of node: String) throws(StellarError) {
        let old = self.nodes[node]?.description
        var learned = self.learned
        if learned.last == old || learned.last == learned.ssh[node] { learned.last = nil }
        learned.ssh[node] = nil
        learned.unshared = learned.unshared.filter { $0.value != host?.description }
        learned.unshared[node] = host?.description
        try remember(learned)
        guard case .address(var address) = content, let directory = Self.directory else { return }
        var own = ownNodes.filter { $0.value != host }
        own[node] = host
        let sorted = own.sorted { $0.key < $1.key }
        if address == old {
            address = (host ?? sorted.first?.value)?.description ?? learned.ssh.values.min() ?? address
        }
        let lines = [Self.header, Self.mark + address] + sorted.map { "\(Self.nodeMark)\($0.value) \($0.key)" }
        try Self.write(Array((lines.joined(separator: "\n") + "\n").utf8), name, in: "\(directory)/contexts")
    }

    // MARK: Learned addresses

    /// Enough for the longest lists that ``LearnedAddresses`` accepts.
    private static let maximumLearnedBytes = 4 << 20

    /// Read on every access, because each connection may change the file.
    var learned: LearnedAddresses {
        guard let directory = Self.directory,
            let bytes = try? FileBytes.read("\(directory)/addresses/\(name)", limit: Self.maximumLearnedBytes),
            let addresses = try? JSONDecoder().decode(LearnedAddresses.self, from: Data(bytes))
        else { return LearnedAddresses() }
        return addresses
    }

    func remember(_ addresses: LearnedAddresses) throws(StellarError) {
        guard addresses != learned, let directory = Self.directory, let data = try? JSONEncoder().encode(addresses)
        else {
            return
        }
        mkdir("\(directory)/addresses", 0o700)
        try Self.write(Array(data), name, in: "\(directory)/addresses")
    }

    /// Saves the addresses that the node at `source` has listed.
    package func learn(_ listing: AccessAddressesResponse, from source: String) throws(StellarError) {
        var addresses = learned
        addresses.update(with: listing, from: source)
        try remember(addresses)
    }

    /// Trusts the CA with this certificate, after this machine has had the old one replaced.
    package func pinAuthority(_ certificate: String) throws(StellarError) {
        var addresses = learned
        addresses.authority = CertificateAuthority(announced: certificate).certificate
        try remember(addresses)
    }

    /// Forgets what a context has learned, including the ID of its cluster.
    package static func forgetCluster(of name: String) {
        if let directory { unlink("\(directory)/addresses/\(name)") }
    }

    // MARK: Files

    private static var directory: String? { clientConfigurationDirectories.first }

    private static func read(_ path: String, name: String) -> SavedContext? {
        guard let bytes = try? FileBytes.read(path, limit: LoginFile.maximumBytes) else { return nil }
        let text = String(decoding: TextFile(bytes).bytes, as: UTF8.self)
        if let login = LoginFile(text) { return SavedContext(name: name, path: path, content: .login(login)) }
        let lines = text.split(separator: "\n")
        guard lines.first == header[...], let line = lines.first(where: { $0.hasPrefix(mark) }) else { return nil }
        var context = SavedContext(name: name, path: path, content: .address(String(line.dropFirst(mark.count))))
        for line in lines where line.hasPrefix(nodeMark) {
            let words = line.split(separator: " ", maxSplits: 2)
            if words.count == 3 { context.ownNodes[String(words[2])] = SSHHost(String(words[1])) }
        }
        return context
    }

    /// Returns the current context, or `nil` if there is none.
    package static func current() -> SavedContext? {
        currentName.flatMap { try? named($0) }
    }

    package static var currentName: String? {
        guard let directory else { return nil }
        var buffer = [CChar](repeating: 0, count: Int(PATH_MAX))
        let count = readlink("\(directory)/login", &buffer, buffer.count)
        guard count > 0 else { return nil }
        let target = String(decoding: buffer.prefix(count).map { UInt8(bitPattern: $0) }, as: UTF8.self)
        return target.split(separator: "/").last.map(String.init)
    }

    /// - Throws: `StellarError` if there is no context with this name.
    package static func named(_ name: String) throws(StellarError) -> SavedContext {
        try check(name)
        guard let directory, let context = read("\(directory)/contexts/\(name)", name: name) else {
            throw StellarError(.notFound, "there is no context \(name) (see: \(Remedy("context", "list")))")
        }
        return context
    }

    package static func all() -> [SavedContext] {
        guard let directory, let names = try? FileManager.default.contentsOfDirectory(atPath: "\(directory)/contexts")
        else {
            return []
        }
        return names.filter { !$0.hasPrefix(".") }.sorted().compactMap { read("\(directory)/contexts/\($0)", name: $0) }
    }

    /// - Throws: `StellarError` if `name` is not a valid context name.
    package static func check(_ name: String) throws(StellarError) {
        guard !name.isEmpty, !name.hasPrefix("."), !name.contains("/"), name.utf8.count < 100 else {
            throw StellarError(.invalidArgument, "invalid context name \"\(name)\": use letters, digits and hyphens")
        }
    }

    /// Saves a login or an address under `name`, and makes it the current context.
    package static func save(_ name: String, _ bytes: [UInt8]) throws(StellarError) {
        try check(name)
        try write(bytes, name, in: "\(prepareDirectory())/contexts")
        forgetCluster(of: name)
        try use(name)
    }

    /// Writes a temporary file that is needed while creating a context, and returns its path.
    package static func temporaryFile(_ bytes: [UInt8], for name: String) throws(StellarError) -> String {
        try check(name)
        let directory = try prepareDirectory()
        try write(bytes, ".\(name).pem", in: directory)
        return "\(directory)/.\(name).pem"
    }

    private static func prepareDirectory() throws(StellarError) -> String {
        guard let directory else { throw StellarError(.invalidArgument, "cannot save the context: HOME is not set") }
        let parts = "\(directory)/contexts".split(separator: "/")
        for count in 1...parts.count { mkdir("/" + parts.prefix(count).joined(separator: "/"), 0o700) }
        return directory
    }

    package static func save(_ name: String, address: String) throws(StellarError) {
        _ = try StellarEndpoint.ofContext(at: address)
        try save(name, Array("\(header)\n\(mark)\(address)\n".utf8))
    }

    private static func write(_ bytes: [UInt8], _ name: String, in directory: String) throws(StellarError) {
        // Context names cannot start with a dot, so the temporary file cannot collide with one.
        let (path, new) = ("\(directory)/\(name)", "\(directory)/.new-\(UInt64.random(in: 0...UInt64.max))")
        defer { unlink(new) }
        let descriptor = open(new, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else {
            throw StellarError(.invalidArgument, "cannot write \(path): \(Errno(rawValue: errno))")
        }
        defer { close(descriptor) }
        do {
            _ = try FileBytes.write(bytes, to: descriptor)
        } catch {
            throw StellarError(.invalidArgument, "cannot write \(path): \(error)")
        }
        guard rename(new, path) == 0 else {
            throw StellarError(.invalidArgument, "cannot write \(path): \(Errno(rawValue: errno))")
        }
    }

    package static func use(_ name: String) throws(StellarError) {
        _ = try named(name)
        let directory = try prepareDirectory()
        let new = "\(directory)/login.new"
        unlink(new)
        guard symlink("contexts/\(name)", new) == 0, rename(new, "\(directory)/login") == 0 else {
            throw StellarError(.invalidArgument, "cannot write \(directory)/login: \(Errno(rawValue: errno))")
        }
    }

    /// Deletes the context. If it was the current context, none is current afterwards.
    package func remove() throws(StellarError) {
        let isCurrent = Self.currentName == name || Self.currentName == nil
        guard unlink(path) == 0 else {
            throw StellarError(.invalidArgument, "cannot remove \(path): \(Errno(rawValue: errno))")
        }
        Self.forgetCluster(of: name)
        if isCurrent, let directory = Self.directory { unlink("\(directory)/login") }
    }
}
