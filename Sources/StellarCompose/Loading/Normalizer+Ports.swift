import StellarCore

extension Normalizer {
    /// The long form of a port. A range stays one entry, with `FIRST-LAST` in `target` or `published`.
    func port(_ place: Located) -> JSONNode? {
        guard var port = place.node.objectMembers == nil ? shortPort(place) : place.node else { return nil }
        let target = port[key: "target"]?.scalarText ?? ""
        let published = port[key: "published"]?.scalarText ?? ""
        guard let targets = Self.portRange(target), targets.lowerBound > 0 else {
            return context.reject(place, "invalid container port \(quoted(target)): use a number from 1 to 65535")
        }
        port[key: "target"]?.value =
            targets.count == 1 ? .number("\(targets.lowerBound)") : .string(Self.text(of: targets))
        if published.isEmpty {
            port[key: "published"] = nil
        } else if let range = Self.portRange(published) {
            guard targets.count == 1 || targets.count == range.count else {
                return context.reject(place, "the port ranges \(published) and \(target) must have the same length")
            }
            port[key: "published"]?.value = .string(Self.text(of: range))
        } else {
            return context.reject(place, "invalid host port \(quoted(published)): use a number from 1 to 65535")
        }
        port.setDefault(.string("tcp"), forKey: "protocol")
        // Compose defaults `mode` to `ingress`. Here that mode opens the port on every node, so the file must ask for it.
        return port
    }

    /// Parses `[[ADDRESS:]PUBLISHED:]TARGET[/PROTOCOL]`.
    private func shortPort(_ place: Located) -> JSONNode? {
        guard let text = context.text(of: place) else { return nil }
        var parts = text.split(separator: ":", omittingEmptySubsequences: false)
        let target = parts.removeLast().split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
        let published = parts.popLast()
        let address = parts.joined(separator: ":").filter { $0 != "[" && $0 != "]" }
        let transport = target.count == 2 && !target[1].isEmpty ? target[1].lowercased() : "tcp"
        guard ["tcp", "udp", "sctp"].contains(transport) else {
            return context.reject(place, "invalid protocol \(quoted(transport)): use tcp or udp")
        }
        return place.node.with(members: [
            "host_ip": address.isEmpty ? nil : .string(address),
            "target": .string(String(target[0])),
            "published": published.map { .string(String($0)) },
            "protocol": .string(transport),
        ])
    }

    private static func portRange(_ text: String) -> ClosedRange<Int>? {
        let bounds = text.split(separator: "-", maxSplits: 1, omittingEmptySubsequences: false).map { UInt16($0) }
        guard let first = bounds[0], let last = bounds[bounds.count - 1], first <= last else { return nil }
        return Int(first)...Int(last)
    }

    private static func text(of range: ClosedRange<Int>) -> String {
        range.count == 1 ? "\(range.lowerBound)" : "\(range.lowerBound)-\(range.upperBound)"
    }
}
