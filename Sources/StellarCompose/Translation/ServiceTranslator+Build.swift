import StellarCore

extension ServiceTranslator {
    mutating func build(_ value: ComposeValue) {
        let unchanged = ["context", "dockerfile", "dockerfile_inline", "target", "network", "ssh", "extra_hosts"]
        let flags = ["pull", "no_cache"]
        diagnostics.check(
            value,
            reads: unchanged + flags + ["args", "secrets", "additional_contexts", "cache_from", "shm_size", "ulimits"],
            ignores: ["isolation"],
            lacks: [
                "cache_to": "the builder uses its local cache",
                "labels": "use LABEL in the Dockerfile", "platforms": "the image is built for the nodes' CPU",
                "tags": "name the image with \"image\"", "provenance": "the image gets no attestations",
                "sbom": "the image gets no attestations",
            ]
        )
        // A name without an owner, such as web, would be one of Docker Hub's official images, and so not the project's.
        if service["image"]?.text.contains("/") == true, !["build", "never"].contains(service["pull_policy"]?.text) {
            project.fallbacks.pullableServices.insert(project.names.service(service.key))
        }
        output.set("build", to: value.with([:]))
        for entry in (unchanged + flags).compactMap({ value[$0] }) where entry.node.value != .string("") {
            output.set("build.\(entry.key)", to: flags.contains(entry.key) ? entry.asBool : entry.asString)
        }
        if let size = value["shm_size"] { self.size("build.shm_size", size) }
        if let limits = value["ulimits"] { ulimits(limits, at: "build.ulimits") }
        for cache in value["cache_from"]?.items ?? [] where !cache.text.isEmpty {
            let image: Substring = cache.text.trimmingPrefix("type=registry,ref=")
            guard ImageReference(String(image)) != nil else {
                diagnostics.warn(
                    cache,
                    "\(quoted(cache.text)) has no effect; only an image in a registry can be a cache"
                )
                continue
            }
            output.append(cache.with(String(image)), to: "build.cache_from")
        }
        // An argument whose variable is not set has no value, so that the Dockerfile's default applies.
        for argument in value["args"]?.entries ?? [] where !argument.isNull {
            output.append(argument.with("\(argument.key)=\(argument.text)"), to: "build.args")
        }
        for context in value["additional_contexts"]?.entries ?? [] {
            let other = project.names.service(String(context.text.trimmingPrefix("service:")))
            let source = context.text.hasPrefix("service:") ? context.with("service:\(other)") : context.node
            output.set("build.additional_contexts", to: context.with([context.key: source]))
        }
        for grant in value["secrets"]?.items ?? [] {
            let remedy = "set it in the Dockerfile's RUN --mount"
            diagnostics.check(
                grant,
                reads: ["source", "target"],
                lacks: ["uid": remedy, "gid": remedy, "mode": remedy]
            )
            let name = grant["source"]?.text ?? ""
            let secret = project.root["secrets"]?[name]
            guard let source = secret?["file"] ?? secret?["environment"] else {
                diagnostics.refuse(
                    grant,
                    "declare \(quoted(name)) in the top-level \"secrets\", with \"file\" or \"environment\""
                )
                continue
            }
            output.set(
                "build.secrets",
                to: grant.with([grant["target"]?.text ?? name: grant.with([source.key: source.node])])
            )
        }
    }
}
