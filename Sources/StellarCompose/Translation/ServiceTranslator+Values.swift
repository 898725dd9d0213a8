import StellarCore

// Values that Docker accepts, but that an app file must write differently.
extension ServiceTranslator {
    /// The kernel's default CFS period, in microseconds.
    private static let cpuPeriod = 100_000.0

    mutating func cpuQuota(_ value: ComposeValue) {
        guard let quota = Double(value.text), let period = Double(service["cpu_period"]?.text ?? "0") else {
            return diagnostics.refuse(value, "cpu_quota and cpu_period must be numbers of microseconds")
        }
        if quota > 0 {
            output.set("resources.cpu", to: value.with("\(quota / (period > 0 ? period : Self.cpuPeriod))"))
        }
    }

    /// Removes the redundant and empty parts of the translated service, which the app file's decoder treats as mistakes.
    mutating func simplify() {
        let fields = ComposeValue(node: output, offset: output.offset)
        if let dropped = fields["capabilities"]?["drop"] {
            // Adding a capability wins over dropping it.
            let added = (fields["capabilities"]?["add"]?.items ?? []).compactMap { Capabilities.canonicalName($0.text) }
            let kept = dropped.items.filter { !added.contains(Capabilities.canonicalName($0.text) ?? "") }
            output[key: "capabilities"]?[key: "drop"] = dropped.with(.array(kept.map(\.node)))
        }
        if fields["privileged"]?.flag == true { output[key: "capabilities"] = nil }
        for list in ["dns", "dns_search"].compactMap({ fields[$0] }) {
            output[key: list.key] = list.with(.array(list.items.filter { !$0.text.isEmpty }.map(\.node)))
        }
        // "${UID}:${GID}" with unset variables.
        if let user = fields["process"]?["user"], user.text.hasPrefix(":") || user.text.hasSuffix(":") {
            let text = (user.text.hasPrefix(":") ? "0" : "") + user.text
            output.set("process.user", to: user.with(text.hasSuffix(":") ? String(text.dropLast()) : text))
        }
        if let directory = fields["process"]?["workdir"], directory.text.isAbsolutePath {
            output.set("process.workdir", to: directory.with(LexicalPath.absolute(directory.text, in: "/")))
        }
        if let cpus = fields["reservations"]?["cpu"], let count = Double(cpus.text) {
            let millis = max((count * 1000).rounded(), Double(Resources.minimumCPUMillis))
            output.set("reservations.cpu", to: cpus.with("\(millis / 1000)"))
        }
        if let cpus = fields["resources"]?["cpu"], let count = Double(cpus.text) {
            output.set("resources.cpu", to: cpus.with("\((count * 1000).rounded() / 1000)"))
        }
    }
}
