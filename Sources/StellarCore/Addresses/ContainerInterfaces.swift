/// The network interfaces that container engines create on a host. Other hosts cannot reach their addresses.
package enum ContainerInterfaces {
    package static let namePrefixes = [
        "docker", "br-", "cni", "veth", "virbr", "flannel", "stellar", "podman", "nerdctl", "lxcbr", "lxdbr", "incusbr",
        "wg-", "vx-",
    ]
}
