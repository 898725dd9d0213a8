import StellarCore

extension Normalizer {
    /// The long form of an entry of a service's `volumes`.
    func mount(_ place: Located) -> JSONNode? {
        guard var mount = place.node.objectMembers == nil ? shortMount(place) : place.node else { return nil }
        guard let target = mount[key: "target"]?.scalarText, !target.isEmpty else {
            return context.reject(place, "the mount has no target; add the path in the container")
        }
        if target.hasPrefix("/") { mount[key: "target"]?.value = .string(LexicalPath.absolute(target, in: "/")) }
        let source = mount[key: "source"]
        let isPath = source?.scalarText?.first.map("./~".contains) == true
        mount.setDefault(.string(isPath ? "bind" : "volume"), forKey: "type")
        if mount[key: "type"]?.scalarText == "bind" {
            guard let source else {
                return context.reject(place, "the bind mount has no source; add the path on the host")
            }
            guard let path = path(Located(source, path: place.path)) else { return nil }
            mount[key: "source"] = path
            if place.node.objectMembers == nil { mount.setDefault(.object([]), forKey: "bind") }
            mount[key: "bind"]?.setDefault(.bool(true), forKey: "create_host_path")
        }
        return mount
    }

    /// Parses `[SOURCE:]TARGET[:OPTIONS]`.
    private func shortMount(_ place: Located) -> JSONNode? {
        guard let text = context.text(of: place) else { return nil }
        let parts = text.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        guard parts.count <= 3, !parts.contains(""), parts.count < 3 || !parts[2].hasPrefix("/") else {
            return context.reject(place, "invalid mount \(quoted(text)): use SOURCE:TARGET or SOURCE:TARGET:ro")
        }
        guard parts.count > 1 else { return place.node.with(members: ["target": .string(text)]) }
        var mount = place.node.with(members: ["source": .string(parts[0]), "target": .string(parts[1])])
        func set(_ key: String, to value: JSONNode.Value, in group: String) {
            mount.setDefault(.object([]), forKey: group)
            mount[key: group]?[key: key] = place.node.with(value)
        }
        for option in parts.dropFirst(2).flatMap({ $0.split(separator: ",") }).map(String.init) {
            switch option {
            case "ro": mount[key: "read_only"] = place.node.with(.bool(true))
            case "rw": mount[key: "read_only"] = nil
            case "nocopy": set("nocopy", to: .bool(true), in: "volume")
            case "z", "Z": set("selinux", to: .string(option), in: "bind")
            case "private", "rprivate", "shared", "rshared", "slave", "rslave":
                set("propagation", to: .string(option), in: "bind")
            case "cached", "delegated", "consistent": mount[key: "consistency"] = place.node.with(.string(option))
            // Ignoring Podman's option would mount the whole volume.
            case _ where option.hasPrefix("subpath=") || option.hasPrefix("volume-subpath="):
                return context.reject(place, "a subpath needs the long syntax, with volume: {subpath: PATH}")
            default: context.warn("the unknown mount option \(quoted(option)) has no effect; remove it", at: place)
            }
        }
        return mount
    }
}
