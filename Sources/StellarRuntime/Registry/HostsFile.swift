import StellarCore

/// containerd's `certs.d/<host>/hosts.toml`: the mirrors of a registry (containerd, docs/hosts.md).
///
///     server = "https://registry.example"
///
///     [host."https://mirror.example:5000"]
///       capabilities = ["pull", "resolve"]
///       ca = "/etc/certs/mirror.pem"
///       [host."https://mirror.example:5000".header]
///         x-team = "web"
///
/// The whole file is validated before use. Unknown keys, such as those of a newer containerd, are ignored and reported
/// in ``warnings``.
package struct HostsFile: Sendable, Hashable {
    /// The requests that a host may serve.
    package struct Capabilities: OptionSet, Sendable, Hashable {
        package let rawValue: Int
        package init(rawValue: Int) { self.rawValue = rawValue }
        package static let pull = Capabilities(rawValue: 1)
        package static let resolve = Capabilities(rawValue: 2)
        package static let push = Capabilities(rawValue: 4)
        package static let all: Capabilities = [.pull, .resolve, .push]
    }

    /// A client certificate, and its key if that is in another file.
    package struct ClientCertificate: Sendable, Hashable {
        package var certificate: String
        package var key: String?
    }

    package struct Host: Sendable, Hashable {
        /// The address as written, with or without a scheme.
        package var address: String
        package var capabilities: Capabilities = .all
        package var authorities: [String] = []
        package var clients: [ClientCertificate] = []
        package var skipVerify = false
        package var overridePath = false
        /// The connect timeout, or nil for the client's default.
        package var dialTimeout: Duration?
        package var headers: [Header] = []
    }

    package struct Header: Sendable, Hashable {
        package var name: String
        package var value: String
    }

    /// The mirrors, in the order in which they are tried.
    package private(set) var hosts: [Host] = []
    /// The registry itself; nil if the file does not name one.
    package private(set) var server: Host?
    /// Warnings about ignored settings, in the form `path:line: …`.
    package private(set) var warnings: [String] = []

    package init(hosts: [Host] = [], server: Host?) {
        self.hosts = hosts
        self.server = server
    }

    /// - Parameters:
    ///   - text: The file's contents.
    ///   - file: The file's path, used in messages and to resolve relative certificate paths.
    /// - Throws: ``ImageError`` (invalid) in the form `path:line: message`.
    package init(parsing text: String, file: String) throws(ImageError) {
        var reader = Reader(file: file)
        let document: TOMLSubset
        do {
            document = try TOMLSubset(parsing: text)
        } catch {
            throw reader.failure(error.line, error.message)
        }
        var root = Host(address: "")
        for table in document.tables {
            switch (table.path.count, table.path.first) {
            case (0, _):
                for entry in table.entries {
                    if entry.key == "server" {
                        root.address = try reader.address(try reader.string(entry), line: entry.line)
                    } else {
                        try reader.apply(entry, to: &root)
                    }
                }
            case (1, "header"):
                root.headers += try reader.headers(table.entries)
            case (1, "host") where table.entries.isEmpty:
                continue
            case (2, "host"):
                var host = Host(address: try reader.address(table.path[1], line: table.line))
                for entry in table.entries { try reader.apply(entry, to: &host) }
                hosts.append(host)
            case (3, "host") where table.path[2] == "header":
                guard let host = hosts.lastIndex(where: { $0.address == table.path[1] }) else {
                    throw reader.failure(
                        table.line,
                        "the table [host.\"\(table.path[1])\"] must come before its headers"
                    )
                }
                hosts[host].headers += try reader.headers(table.entries)
            default: reader.ignore(table.line, "the table [\(table.path.joined(separator: "."))]")
            }
        }
        warnings = reader.warnings
        if root != Host(address: "") { server = root }
    }

    /// Turns entries into settings; an error names the line.
    private struct Reader {
        let file: String
        var warnings: [String] = []

        mutating func ignore(_ line: Int, _ what: String) {
            warnings.append("\(file):\(line): \(what) is unknown and ignored")
        }

        func failure(_ line: Int, _ message: String) -> ImageError {
            ImageError(.invalid, "\(file):\(line): \(message)")
        }

        func address(_ text: String, line: Int) throws(ImageError) -> String {
            let bare =
                text.contains("://") ? text.split(separator: "://", maxSplits: 1).last.map(String.init) ?? "" : text
            let scheme = text.contains("://") ? text.prefix { $0 != ":" } : "https"
            guard !bare.isEmpty, !bare.contains(" "), scheme == "https" || scheme == "http" else {
                throw failure(line, "invalid registry address '\(text)': use https://host[:port][/path]")
            }
            return text
        }

        func string(_ entry: TOMLSubset.Entry) throws(ImageError) -> String {
            guard case .string(let text) = entry.value else {
                throw failure(entry.line, "'\(entry.key)' must be a string, not \(entry.value.kind)")
            }
            return text
        }

        func boolean(_ entry: TOMLSubset.Entry) throws(ImageError) -> Bool {
            guard case .boolean(let value) = entry.value else {
                throw failure(entry.line, "'\(entry.key)' must be true or false, not \(entry.value.kind)")
            }
            return value
        }

        /// A string, or an array of strings.
        func strings(_ entry: TOMLSubset.Entry) throws(ImageError) -> [String] {
            switch entry.value {
            case .string(let text): return [text]
            case .array(let values):
                var texts: [String] = []
                for value in values {
                    guard case .string(let text) = value else {
                        throw failure(entry.line, "'\(entry.key)' must contain only strings, not \(value.kind)")
                    }
                    texts.append(text)
                }
                return texts
            default:
                throw failure(entry.line, "'\(entry.key)' must be a string or string array, not \(entry.value.kind)")
            }
        }

        func path(_ text: String) -> String {
            guard !text.hasPrefix("/"), let slash = file.lastIndex(of: "/") else { return text }
            return String(file[...slash]) + text
        }

        mutating func apply(_ entry: TOMLSubset.Entry, to host: inout Host) throws(ImageError) {
            switch entry.key {
            case "capabilities":
                host.capabilities = []
                for name in try strings(entry) {
                    switch name {
                    case "pull": host.capabilities.insert(.pull)
                    case "resolve": host.capabilities.insert(.resolve)
                    case "push": host.capabilities.insert(.push)
                    default: ignore(entry.line, "the capability '\(name)'")
                    }
                }
            case "header":
                guard case .table(let entries) = entry.value else {
                    throw failure(entry.line, "'header' must be a table, not \(entry.value.kind)")
                }
                host.headers += try headers(entries)
            case "ca": host.authorities = try strings(entry).map(path)
            case "client": host.clients = try clients(entry)
            case "skip_verify": host.skipVerify = try boolean(entry)
            case "override_path": host.overridePath = try boolean(entry)
            case "dial_timeout":
                guard let limit = GoDuration.parse(try string(entry)), limit > .zero else {
                    throw failure(entry.line, "'dial_timeout' must be a duration such as \"3s\"")
                }
                host.dialTimeout = limit
            default: ignore(entry.line, "'\(entry.key)'")
            }
        }

        /// One file with certificate and key, several such files, or pairs of certificate and key.
        func clients(_ entry: TOMLSubset.Entry) throws(ImageError) -> [ClientCertificate] {
            guard case .array(let values) = entry.value else {
                return [ClientCertificate(certificate: path(try string(entry)), key: nil)]
            }
            var clients: [ClientCertificate] = []
            for value in values {
                switch value {
                case .string(let file):
                    clients.append(ClientCertificate(certificate: path(file), key: nil))
                case .array(let pair):
                    let files = pair.compactMap { if case .string(let file) = $0 { file } else { nil } }
                    guard files.count == pair.count, (1...2).contains(files.count) else {
                        throw failure(entry.line, "an array in 'client' must be [certificate, key]")
                    }
                    let key = files.dropFirst().first { !$0.isEmpty }
                    clients.append(ClientCertificate(certificate: path(files[0]), key: key.map(path)))
                default:
                    throw failure(entry.line, "'client' must contain file names, not \(value.kind)")
                }
            }
            return clients
        }

        func headers(_ entries: [TOMLSubset.Entry]) throws(ImageError) -> [Header] {
            var headers: [Header] = []
            for entry in entries {
                for value in try strings(entry) {
                    guard !value.contains(where: \.isNewline), !entry.key.contains(where: { " :\r\n".contains($0) })
                    else {
                        throw failure(entry.line, "invalid HTTP header '\(entry.key)'")
                    }
                    headers.append(Header(name: entry.key, value: value))
                }
            }
            return headers
        }
    }
}
