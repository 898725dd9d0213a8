package import StellarCore
import SwiftProtobuf

// The JSON output for node health, DNS records and the proxy.

extension HealthNodeHealth: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "os_name": osName, "os_version": osVersion, "started_at": hasStartedAt ? startedAt : nil, "cpus": cpus,
            "memory_total": memoryTotal, "memory_free": memoryFree, "memory_used": memoryUsed,
            "problems": problems, "warnings": warnings, "waiting": waiting, "version": version,
            "disk_total": diskTotal.unlessZero, "disk_free": diskTotal == 0 ? nil : diskFree,
            "disk_usage": diskUsage.isEmpty ? nil : diskUsage,
            "peers": peers.isEmpty ? nil : peers,
            "indirect_peers": indirectPeers.isEmpty ? nil : indirectPeers,
        ]
    }
}

extension HealthDiskUsage: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["kind": kind, "size": size, "inodes": hasInodes ? inodes : nil]
    }
}

extension HealthWaitingHost: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> { ["name": name, "address": address] }
}

extension NameserverRecord: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["type": type.text, "name": name, "value": value, "options": (try? Record(self))?.options, "ttl": ttl]
    }
}

extension Record.SRVOptions: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "service": service, "protocol": `protocol`, "priority": UInt32(priority), "weight": UInt32(weight),
            "port": UInt32(port),
        ]
    }
}

extension NameserverResolveResponse: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["code": code, "answers": answers, "explanation": explanation]
    }
}

extension NameserverAnswer: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["name": name, "ttl": ttl, "type": type, "value": value]
    }
}

extension ProxyBackend: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> { ["host": host, "upstreams": upstreams] }
}

extension ProxyUpstream: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "address": address, "latency_seconds": hasLatency ? latency.inSeconds : nil, "status": status,
            "requests": requests,
        ]
    }
}

extension ProxyStatusResponse: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "state": state, "reason": reason, "pid": pid.unlessZero, "http_port": httpPort, "https_port": httpsPort,
            "hosts": hosts, "caddy_version": caddyVersion,
        ]
    }
}

extension ProxyLogEntry: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        [
            "time": time, "client": client, "method": method, "host": host, "path": path, "status": status,
            "bytes": bytes, "duration_seconds": duration.inSeconds, "error": error,
        ]
    }
}

extension ProxyHost: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["name": name, "app": app, "tls": tls, "replicas": replicas]
    }
}

extension ProxyCertificate: JSONMessage {
    package var members: KeyValuePairs<String, any JSONValue> {
        ["host": host, "expires_at": hasExpiresAt ? expiresAt : nil, "issuer": issuer, "problem": problem]
    }
}

extension NameserverRecordType {
    /// Parses a record type such as `AAAA`, ignoring case.
    package init?(text: String) {
        guard let kind = Record.Kind(name: text) else { return nil }
        self.init(kind)
    }

    package var text: String {
        self == .unknown ? "UNKNOWN" : (try? Record.Kind(self))?.rawValue ?? "\(rawValue)"
    }
}
