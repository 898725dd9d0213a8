import StellarCore
import StellarPlatform
import SwiftProtobuf

/// Reads the protobuf fields with which the original Stellar's clients describe an app. This format gets no new settings.
///
/// The reader converts a message to an app file, so the same validation applies and errors have the same paths. Zero values
/// count as missing, as in proto3.
struct OriginalFormatReader {
    static func spec(of request: ApplicationCreateRequest) throws(AppFileErrors) -> AppSpec {
        var reader = Self()
        var members = ObjectBuilder()
        members.add("name", .string(request.name))
        members.add("labels", strings: request.labels)
        members.add("services", .array(request.services.enumerated().map { reader.node(of: $1, "services[\($0)]") }))
        return try reader.finish { () throws(AppFileErrors) in try AppSpec(members.node.numbered()) }
    }

    static func service(of message: RuntimeService) throws(AppFileErrors) -> Service {
        var reader = Self()
        let node = reader.node(of: message, "service").numbered()
        return try reader.finish { () throws(AppFileErrors) in try AppFile.decodeService(node) }
    }

    /// Errors that have no counterpart in an app file.
    private var errors: [AppFileError] = []

    /// Runs `decode`, and throws its errors together with ``errors`` if there are any.
    private func finish<Value>(_ decode: () throws(AppFileErrors) -> Value) throws(AppFileErrors) -> Value {
        do {
            let value = try decode()
            if errors.isEmpty { return value }
        } catch {
            throw AppFileErrors(error.errors + errors)
        }
        throw AppFileErrors(errors)
    }

    private mutating func node(of service: RuntimeService, _ path: String) -> JSONNode {
        // Ignoring either of these would silently drop settings such as "networks".
        if !service.unknownFields.data.isEmpty {
            errors.append(
                AppFileError(path: path, message: "has unknown fields; send the app as a spec, or upgrade sctl")
            )
        }
        if !service.spec.isEmpty {
            errors.append(AppFileError(path: "\(path).spec", message: "is not allowed here; use the request's spec"))
        }
        var members = ObjectBuilder()
        members.add("name", .string(service.name))
        if !service.image.isEmpty { members.add("image", .string(service.image)) }
        members.add("runtime", text: service.runtime)
        members.add("snapshotter", text: service.snapshotter)
        members.add("node", text: service.node)
        if service.hasProcess { members.add("process", object: node(of: service.process)) }
        members.add("labels", strings: service.labels)
        if service.hasNetwork { members.add("network", .bool(service.network)) }
        members.add("mounts", list: service.mounts.map(node(of:)))
        let endpoints = service.endpoints.enumerated().map { node(of: $1, "\(path).endpoints[\($0)]") }
        members.add("endpoints", list: endpoints)
        if service.hasReplicas { members.add("replicas", .number("\(service.replicas)")) }
        if service.hasPlacementPreference {
            members.add("placement_preference", object: node(of: service.placementPreference))
        }
        if service.hasRestart { members.add("restart", .bool(service.restart)) }
        return members.node
    }

    private func node(of process: RuntimeProcess) -> JSONNode {
        var members = ObjectBuilder()
        if process.hasUid { members.add("uid", .number("\(process.uid)")) }
        if process.hasGid { members.add("gid", .number("\(process.gid)")) }
        members.add("args", strings: process.args)
        members.add("env", strings: process.env)
        return members.node
    }

    private func node(of mount: RuntimeMount) -> JSONNode {
        var members = ObjectBuilder()
        members.add("type", text: mount.type)
        members.add("source", text: mount.source)
        members.add("destination", text: mount.destination)
        members.add("options", strings: mount.options)
        return members.node
    }

    private mutating func node(of endpoint: RuntimeEndpoint, _ path: String) -> JSONNode {
        var members = ObjectBuilder()
        members.add("service", text: endpoint.service)
        members.add("protocol", number: endpoint.protocol.rawValue)
        members.add("host", text: endpoint.host)
        members.add("port", .number("\(endpoint.port)"))
        if endpoint.hasEndpointConfig, let config = config(endpoint.endpointConfig, "\(path).endpoint_config") {
            members.add("config", config.value)
        }
        return members.node
    }

    /// Converts an endpoint's HTTP configuration. The type URL may have a prefix or not.
    private mutating func config(_ any: Google_Protobuf_Any, _ path: String) -> JSONNode? {
        let name = any.typeURL.split(separator: "/").last.map(String.init) ?? ""
        guard name == RadiantServer.bareTypeURL else {
            let message = "invalid type \"\(any.typeURL.prefix(80))\": use \"\(RadiantServer.bareTypeURL)\""
            errors.append(AppFileError(path: path, message: message))
            return nil
        }
        guard let server = try? RadiantServer(serializedBytes: any.value) else {
            errors.append(AppFileError(path: path, message: "is not an encoded \(RadiantServer.bareTypeURL)"))
            return nil
        }
        var members = ObjectBuilder()
        let refused = [
            ("upstreams", !server.upstreams.isEmpty, "the upstreams are the replicas of the service"),
            ("health_check", server.hasHealthCheck, "replicas are checked by the service's health_check"),
            // The proxy always behaves as the original Stellar's transparent and websocket presets did.
            (
                "preset", !["", "transparent", "websocket"].contains(server.preset),
                "the presets are transparent and websocket"
            ),
        ]
        for (field, isSet, reason) in refused where isSet {
            errors.append(AppFileError(path: "\(path).\(field)", message: "is not supported: \(reason); leave it out"))
        }
        members.add("path", text: server.path)
        members.add("tls", .bool(server.tls))
        members.add("policy", text: server.policy.word)
        if server.insecureSkipVerify { members.add("insecure_skip_verify", .bool(true)) }
        if server.hasTimeouts { members.add("timeouts", server.timeouts) }
        if server.hasProxyTryDuration { members.add("proxy_try_duration", server.proxyTryDuration) }
        if server.hasProxyFailTimeout { members.add("proxy_fail_timeout", server.proxyFailTimeout) }
        members.add("limits", text: server.limits)
        members.add("proxy_upstream_headers", map: server.proxyUpstreamHeaders)
        return members.node
    }

    private func node(of preference: RuntimePlacementPreference) -> JSONNode {
        var members = ObjectBuilder()
        members.add("node_ids", strings: preference.nodeIds)
        members.add("labels", map: preference.labels)
        members.add("replicas", number: preference.replicas)
        return members.node
    }
}

extension ObjectBuilder {
    /// Adds a string, unless it is empty.
    fileprivate mutating func add(_ name: String, text: String) {
        if !text.isEmpty { add(name, .string(text)) }
    }

    /// Adds a number, unless it is 0.
    fileprivate mutating func add(_ name: String, number: some BinaryInteger) {
        if number != 0 { add(name, .number("\(number)")) }
    }

    /// Adds a duration.
    fileprivate mutating func add(_ name: String, _ duration: Google_Protobuf_Duration) {
        add(name, duration: duration.duration)
    }
}
