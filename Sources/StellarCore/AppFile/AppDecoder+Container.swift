/// Decodes the less common container options: host names, ulimits, sysctls and devices.
extension AppDecoder {
    mutating func stopSignal(_ fields: DocumentReader.Fields) -> String? {
        guard let text = reader.string(fields, "stop_signal"), !text.isEmpty else { return nil }
        if SignalName.number(text) != nil { return text }
        report("stop_signal", of: fields, "invalid signal \(quoted(text)): use a number, or a name such as \"SIGQUIT\"")
        return nil
    }

    // MARK: Names

    mutating func hostname(_ fields: DocumentReader.Fields) -> String? {
        guard let text = reader.string(fields, "hostname"), !text.isEmpty else { return nil }
        if Name.isAlias(text), text.utf8.count <= ContainerID.maximumLength { return text }
        let message =
            "invalid host name \(quoted(text)): use up to \(ContainerID.maximumLength) letters, digits, hyphens, "
            + "underscores and dots"
        report("hostname", of: fields, message)
        return nil
    }

    /// Checks that no two services of an app have the same name or alias.
    mutating func checkAliases(_ services: [(service: Service, place: DocumentReader.Place)]) {
        var owners = Dictionary(services.map { ($0.service.name, $0.service.name) }) { first, _ in first }
        for (service, place) in services {
            for alias in service.aliases {
                let owner = owners[alias.lowercased()] ?? service.name
                owners[alias.lowercased()] = owner
                guard owner != service.name else { continue }
                let message = "\(quoted(alias)) is already a name of service \(owner); give it to only one service"
                reader.report("\(place.path).aliases", at: place.node.offset, message)
            }
        }
    }

    /// Decodes entries in the form `NAME=ADDRESS`, or `NAME:ADDRESS` as in compose files.
    mutating func extraHosts(_ fields: DocumentReader.Fields) -> [HostEntry] {
        var entries: [HostEntry] = []
        for (text, place) in limitedStrings(fields, "extra_hosts", of: "strings such as \"db=10.0.0.5\"") {
            let name = text.prefix { $0 != "=" && $0 != ":" }
            let address = String(text.dropFirst(name.utf8.count + 1))
            if Name.isAlias(String(name)), address == HostEntry.hostGateway || Self.isAddress(address) {
                entries.append(HostEntry(name: String(name), address: address))
            } else {
                report(place, "invalid host entry \(quoted(text)): use NAME=ADDRESS, such as \"db=10.0.0.5\"")
            }
        }
        return entries
    }

    /// Returns whether `text` is an IPv4 address or looks like an IPv6 address. A loose check is enough for /etc/hosts.
    static func isAddress(_ text: String) -> Bool {
        if IPv4Address(text) != nil { return true }
        let digits = text.utf8.filter { $0 != UInt8(ascii: ":") }
        return text.utf8.count <= 39 && text.utf8.count - digits.count >= 2
            && digits.allSatisfy { Character(UnicodeScalar($0)).isHexDigit }
    }

    // MARK: The network

    mutating func networkMode(_ fields: DocumentReader.Fields) -> NetworkMode? {
        guard let node = fields.node("network") else { return nil }
        switch node.value {
        case .bool(let isEnabled): return isEnabled ? .cluster : .disabled
        case .string("host"): return .host
        case .string(let text) where text.hasPrefix("service:"):
            let name = String(text.trimmingPrefix("service:"))
            if Name.problem(with: name) == nil { return .service(name) }
            fallthrough
        default:
            reader.expected("true, false, \"host\" or \"service:NAME\"", node, fields.path("network"))
            return nil
        }
    }

    /// Reports the fields that cannot be combined with the host network.
    mutating func checkHostNetwork(_ service: Service, _ fields: DocumentReader.Fields) {
        guard service.networkMode == .host else { return }
        let problems = [
            ("ports", !service.ports.isEmpty, "the process opens the node's ports itself, so remove them"),
            ("userns", service.userNamespace == .auto, "remove one of the two"),
            ("sysctls", service.sysctls.keys.contains { $0.hasPrefix("net.") }, "set net.* parameters on the node"),
            ("update", service.update.order == .startFirst, "two replicas cannot share a port, so remove \"order\""),
        ]
        for (field, isSet, remedy) in problems where isSet {
            report(field, of: fields, "conflicts with \"network\": \"host\"; \(remedy)")
        }
    }

    // MARK: The kernel

    /// Decodes `ulimits`. Each limit is a number, `"unlimited"`, or `{"soft": …, "hard": …}`.
    mutating func ulimits(_ fields: DocumentReader.Fields) -> [ProcessLimit] {
        guard let inner = object("ulimits", in: fields, of: "ulimits", schema: AppSchema.ulimits) else { return [] }
        return ProcessLimit.knownNames.compactMap { name in
            guard let node = inner.node(name) else { return nil }
            guard case .object = node.value else {
                return ulimit(node, inner.path(name), name).map { ProcessLimit(name: name, soft: $0, hard: $0) }
            }
            guard let pair = object(name, in: inner, of: "a ulimit", schema: AppSchema.ulimit) else { return nil }
            let hard = pair.node("hard").flatMap { ulimit($0, pair.path("hard"), name) }
            let soft = pair.node("soft").flatMap { ulimit($0, pair.path("soft"), name) }
            guard let limit = soft ?? hard else {
                reader.report(pair.path, at: pair.offset, "is empty; set \"soft\" and \"hard\"")
                return nil
            }
            guard limit <= hard ?? limit else {
                report("soft", of: pair, "must not be greater than \"hard\"")
                return nil
            }
            return ProcessLimit(name: name, soft: limit, hard: hard ?? limit)
        }
    }

    private mutating func ulimit(_ node: JSONNode, _ path: String, _ name: String) -> UInt64? {
        let isUnlimited = [.string("unlimited"), .number("-1")].contains(node.value)
        // The kernel rejects an unlimited nofile, and some older software loops over every possible descriptor.
        if isUnlimited, name != "nofile" { return ProcessLimit.unlimited }
        let most = name == "nofile" ? Self.maximumOpenFiles : UInt64(Int64.max)
        return reader.integer(node, path, "a limit", in: 0...most)
    }

    /// The kernel's default of fs.nr_open.
    private static let maximumOpenFiles: UInt64 = 1_048_576

    /// The prefixes of namespaced sysctls. Any other sysctl would affect the whole node.
    private static let ownParameters = ["net.", "kernel.shm", "kernel.msg", "fs.mqueue."]

    mutating func sysctls(_ fields: DocumentReader.Fields) -> [String: String] {
        var parameters: [String: String] = [:]
        for (name, value, place) in reader.stringMap(fields, "sysctls") {
            let isOwn = name == "kernel.sem" || Self.ownParameters.contains { name.hasPrefix($0) }
            let isName = name.split(separator: ".", omittingEmptySubsequences: false).allSatisfy {
                Name.isWord($0, marks: "_-")
            }
            if !isOwn || !isName {
                let message =
                    "invalid sysctl \(quoted(name)): a container can set only net.*, kernel.shm*, kernel.msg*, "
                    + "kernel.sem and fs.mqueue.*; set other parameters on the node"
                report(place, message)
            } else if value.isEmpty || value.utf8.count > 256 || value.contains(where: \.isNewline) {
                report(place, "invalid sysctl value \(quoted(value)): use one line of 1 to 256 bytes")
            } else {
                parameters[name] = value
            }
        }
        return parameters
    }

    /// Decodes entries in the form `/dev/NAME[:/dev/OTHER[:rw]]` or `VENDOR/CLASS=NAME`.
    mutating func devices(_ fields: DocumentReader.Fields) -> [Device] {
        var devices: [Device] = []
        for (text, place) in limitedStrings(fields, "devices", of: "strings such as \"/dev/ttyUSB0\"") {
            let isCDI = Device.isCDIName(text)
            let parts = isCDI ? [text] : text.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
            let paths = parts.prefix(2)
            let access = parts.count == 3 ? parts[2] : Device.fullAccess
            let isDevice =
                parts.count <= 3 && !access.isEmpty && Set(access).isSubset(of: Device.fullAccess)
                && paths.allSatisfy { $0.hasPrefix("/dev/") && $0 != "/dev/" && PathRule.problem(with: $0) == nil }
            guard isDevice || isCDI else {
                let message =
                    "invalid device \(quoted(text)): use a path such as \"/dev/ttyUSB0\" or \"/dev/sdb:/dev/disk:rw\", "
                    + "or a CDI name such as \"nvidia.com/gpu=all\""
                report(place, message)
                continue
            }
            let device = Device(source: paths[0], destination: paths.last, access: access)
            if devices.contains(where: { $0.destination == device.destination }) {
                report(place, "\(quoted(device.destination)) is given twice; keep one")
            } else {
                devices.append(device)
            }
        }
        return devices
    }
}
