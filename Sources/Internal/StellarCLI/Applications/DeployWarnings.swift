import StellarCore

/// Finds the signs that a deploy uses the wrong files, such as development settings in production.
enum DeployWarnings {
    /// The app label that records the files and profiles of a version, as options of `sctl deploy`.
    static let optionsLabel = "stellar.deploy-options"

    static func all(replacing old: App, with spec: AppSpec) -> [String] {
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
        return warnings
    }
}
