import StellarCore

/// Finds the signs that a deploy uses the wrong files, such as development settings in production.
enum DeployWarnings {
    /// The app label that records the files and profiles of a version, as options of `sctl deploy`.
    static let optionsLabel = "stellar.deploy-options"

    /// - Parameter volumes: The volumes that the app has, including those that its images declare.
    static func all(replacing old: App, with spec: AppSpec, volumes: [VolumeID] = []) -> [String] {
        var new = spec.app
        new.services += old.services.filter { spec.inactiveServices.contains($0.name) }
        var warnings: [String] = []
        if let before = old.labels[optionsLabel], let now = new.labels[optionsLabel] {
            // The profiles follow the files. Leaving one out is harmless, because its services stay.
            let oldParts = before.split(separator: " --profile ")
            let newParts = now.split(separator: " --profile ")
            let addsServices = new.services.contains { old.service(named: $0.name) == nil }
            if oldParts.first != newParts.first || addsServices && !Set(newParts).isSubset(of: oldParts) {
                warnings.append("\(new.name) was deployed with '\(before)', but this deploy uses '\(now)'")
            }
        }
        let lost = Set(old.domains).subtracting(new.domains).sorted()
        if !lost.isEmpty { warnings.append("\(new.name) would no longer be served at \(lost.joined(separator: ", "))") }
        return warnings + removals(from: old, in: new, volumes: volumes)
    }

    private static func removals(from old: App, in new: App, volumes: [VolumeID]) -> [String] {
        let removed = old.services.filter { new.service(named: $0.name) == nil }
        guard removed.count < old.services.count else {
            let names = removed.map(\.name).joined(separator: ", ")
            let advice = "If this is another project, give it its own name with -p or \"name\""
            return ["this deploy would remove every service of \(old.name): \(names). \(advice)"]
        }
        return removed.compactMap { service in
            let own = volumes.filter {
                $0.replica?.service == service.name || old.services(using: $0).contains(service)
            }
            let place =
                own.first { id in !service.volumes.contains { $0.name == id.name && $0.readOnly } }.map {
                    "volume \($0)"
                } ?? service.writableFolders.min()
            return place.map {
                "this deploy would remove \(old.name).\(service.name), which has data in \($0). The data would be kept"
            }
        }
    }
}
