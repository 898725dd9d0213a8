import StellarCore

extension DeployRisk {
    /// The published ports of `new` that lead around the proxy's protection of their container port, and did not in `old`.
    static func portsAroundProxy(of new: App, since old: App?) -> [DeployRisk] {
        new.newBypasses(since: old).map { service, bypass in
            let message: String =
                "port \(bypass.number) of \(service) would bypass the \(bypass.protection) of \(bypass.url). "
                + "The proxy does not need that port: remove it, or write 127.0.0.1:\(bypass.number):\(bypass.containerPort)"
            return DeployRisk(kind: .unguardedPort, subject: "\(new.name).\(service)", message: message)
        }
    }
}
