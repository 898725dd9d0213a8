import StellarCore

/// Compose has several ways to ask for a GPU. Each becomes a CDI name in `devices`.
extension ServiceTranslator {
    /// More than any server has.
    private static let maximumGPUs = 64
    private static let nvidiaPrefix = "nvidia.com/gpu="
    /// The start of the CDI names for each of Docker's device drivers.
    private static let prefixes = ["nvidia": nvidiaPrefix, "amd": "amd.com/gpu=", "cdi": ""]

    mutating func devices() {
        var devices = (service["devices"]?.items ?? []).map(\.asString)
        let lists = [service["gpus"], service["deploy"]?["resources"]?["reservations"]?["devices"]]
        let requests = lists.flatMap { $0?.items ?? [] }.filter { $0.node.value != .string("") }
        for request in requests { devices += deviceNames(for: request).map { request.with($0) } }
        if let runtime = service["runtime"], runtime.text == "nvidia", requests.isEmpty,
            !devices.contains(where: { $0.scalarText?.hasPrefix(Self.nvidiaPrefix) == true })
        {
            // Images for this runtime usually set the variable to "all" themselves.
            let visible = service["environment"]?["NVIDIA_VISIBLE_DEVICES"]?.text ?? "all"
            for id in visible.split(separator: ",") where id != "none" && id != "void" {
                devices.append(runtime.with("\(Self.nvidiaPrefix)\(id)"))
            }
        }
        var seen: Set<String?> = [""]
        for device in devices where seen.insert(device.scalarText).inserted { output.append(device, to: "devices") }
    }

    private mutating func deviceNames(for request: ComposeValue) -> [String] {
        if request.text == "all" { return [Self.nvidiaPrefix + "all"] }
        diagnostics.check(request, reads: ["driver", "count", "device_ids", "capabilities"])
        let capabilities = request["capabilities"]?.items.map(\.text) ?? []
        let isGPU = request.key == "gpus" || capabilities.contains { ["gpu", "compute", "utility"].contains($0) }
        let driver = request["driver"]?.text ?? ""
        let ids = (request["device_ids"]?.items ?? []).flatMap { $0.text.split(separator: ",") }
        guard let prefix = Self.prefixes[driver.isEmpty && isGPU ? "nvidia" : driver], driver != "cdi" || !ids.isEmpty
        else {
            diagnostics.refuse(request, "needs the driver nvidia or amd, or the driver cdi with \"device_ids\"")
            return []
        }
        guard ids.isEmpty else { return ids.map { "\(prefix)\($0)" } }
        guard let count = request["count"], !["all", "-1"].contains(count.text) else { return [prefix + "all"] }
        guard let number = Int(count.text), (0...Self.maximumGPUs).contains(number) else {
            diagnostics.refuse(count, "must be \"all\" or a number up to \(Self.maximumGPUs)")
            return []
        }
        // As in Docker, these are the first GPUs, even if other containers use them.
        return (0..<number).map { "\(prefix)\($0)" }
    }
}
