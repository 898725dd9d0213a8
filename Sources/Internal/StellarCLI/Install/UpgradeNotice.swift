/// The defaults that differ from version 0.4.0, which the user accepts before an upgrade changes the first node.
enum UpgradeNotice {
    /// Lists the changes and asks, unless none of the hosts runs 0.4.0. Without a terminal, it needs `yes`.
    static func confirm(upgradeOf hosts: [HostDescription], yes: Bool, console: Console) throws {
        guard hosts.contains(where: { $0.version == "0.4.0" }) else { return }
        (console.writeImportant ?? console.writeError)(text + "\n\n")
        if yes || console.isInteractive && console.confirm("Upgrade?") { return }
        throw Failure("no node was upgraded", status: .conflict, notes: ["To accept these changes, add --yes."])
    }

    private static let text = """
        These defaults have changed since 0.4.0. Your containers keep running.

        When a node is upgraded:
          - A release brings its own Caddy, so the proxy restarts, which interrupts
            requests for a few seconds. To keep your own build, first link it to
            /usr/local/sbin/stellar-caddy. With a Caddy before 2.11, HTTP/3 is off.
          - Near its capacity, the proxy limits the clients with the most connections.
          - Containers are cut off from other bridges (Docker, LXC) and VPN clients,
            except through published ports. To allow one, add TrustedInterfaces to
            /etc/stellar.json after the node's upgrade, and restart Stellar.
          - Through the cluster's network, containers no longer reach programs that
            run on other nodes outside Stellar.
          - A port on 0.0.0.0 closes for IPv6. Public clients of a published port
            appear with their own address or as 192.88.99.1, not a private one.
          - A login with --apps sees only those apps. New wildcard hosts, shared
            networks and published ports need --hosts, --networks or --ports.
          - Backups save a service's volumes as well as its dump, and a restore
            prefers the volumes. To keep only the dump, set backup.replaces.
          - Image tags are checked daily, and your alert receivers hear of updates.
          - apt refuses to remove containerd.

        When a container next starts or is replaced:
          - It has NET_RAW, as on Docker, unless it is on the host network.
          - A secret file that not everyone may read belongs to the service's user.
          - It waits for a host directory that has disappeared.
          - It does not start if it could replace a link in its devices, such as
            /dev/serial/by-id/NAME. First add :ro to its mounts from /dev.

        From an app's next deploy:
          - Compose services keep their images until you run sctl deploy --pull.
            With both image and build, a new service prefers the registry's image.
          - A port opens only where its service may run, unless it has mode: ingress.
          - An app's new replicas stay in one group of nodes, and its single-replica
            services share a node. Pin services that must run apart.
          - If backups are on, the app is backed up before a pulled image first runs
            on its data. A failed deploy pauses if the data may have been migrated.
          - A count from sctl scale holds until the file's replicas change.
          - Git decides which files of a writable mount are sent; see --untracked.
          - Traefik labels need traefik.enable=true.
          - Deploys ask before they remove data services or a host's paths, or give
            an app control of its node. Some builds need --trust-builds.

        In scripts that use the new sctl:
          - In a project's directory, commands cover that project; see --all-apps.
          - exec and run read stdin, and exit with 125 if sctl fails. Without --,
            run passes its command to the entrypoint.
          - The JSON of why, dry runs, errors, metrics and timestamps has changed.
          - Git build contexts use your Git credentials instead of GIT_AUTH_TOKEN.
          - sctl no longer tries 127.0.0.1:9000, and has no doctor or simulate.
          - The GitHub Action requires the inputs pull and public-key.

        If you have published the dashboard, close its tabs before you continue.
        """
}
