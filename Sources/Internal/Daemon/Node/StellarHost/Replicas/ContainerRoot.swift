import FoundationEssentials
import Glibc
import StellarCore
import StellarRuntime
import StellarSystem
import StellarTransfer

/// The files of a container that has a task, as its processes see them. The methods block.
///
/// The container can change any of them at any time. So each name is opened in its parent, and links are resolved here, never
/// by the kernel.
struct ContainerRoot: Sendable {
    /// As in path_resolution(7).
    static let maximumLinks: Int = 40

    private let root: OpenDirectory
    /// The container's user, with the IDs that it has on the node.
    let owner: (uid: uid_t, gid: gid_t)
    /// The file systems of `/proc` and `/sys`, in which the daemon may have more rights than the container.
    let kernelFileSystems: Set<dev_t>

    /// - Parameter namespace: containerd's.
    init(of container: ContainerInfo, namespace: String) throws {
        guard container.runtime == Service.defaultRuntime else {
            throw StellarError(.failedPrecondition, "with the runtime \(container.runtime), the image needs sh and tar")
        }
        let pid: Int32 = Int32(clamping: container.task?.pid ?? 0)
        // The second check comes last, because another process can get the ID of one that has exited.
        guard let root = OpenDirectory(Array("/proc/\(pid)/root/.".utf8)),
            ContainerCgroup(namespace: namespace, id: container.id).processes().contains(pid)
        else { throw StellarError(.aborted, "\(container.id) has just stopped; try again") }
        let specification: OCISpecification =
            try JSONDecoder().decode(OCISpecification.self, from: Data(container.specification.value))
        let offset: UInt32 = specification.linux.uidMappings?.first?.hostID ?? 0
        self.root = root
        owner = (specification.process.user.uid &+ offset, specification.process.user.gid &+ offset)
        let mounts: [dev_t] = ["proc", "sys"].compactMap { root.status(of: Array($0.utf8))?.st_dev }
        kernelFileSystems = Set(mounts.filter { $0 != root.status()?.st_dev })
        // After chroot(2), the root could be one of them.
        guard kernelFileSystems.count == 2 else {
            throw StellarError(
                .failedPrecondition,
                "\(container.id) has changed its root directory, so the image needs sh and tar"
            )
        }
    }

    /// Opens a directory; nil if there is none at the path.
    func directory(at path: String) -> OpenDirectory? {
        func reversedNames(_ path: [UInt8]) -> [[UInt8]] {
            path.split(separator: UInt8(ascii: "/")).reversed().map(Array.init)
        }
        var pending: [[UInt8]] = reversedNames(Array(path.utf8))
        var (opened, links): ([OpenDirectory], Int) = ([], 0)
        while let name = pending.popLast() {
            let parent: OpenDirectory = opened.last ?? root
            if name.elementsEqual("..".utf8) {
                _ = opened.popLast()
            } else if let directory = OpenDirectory(name, in: parent) {
                guard let device = directory.status()?.st_dev, !kernelFileSystems.contains(device) else { return nil }
                if !name.elementsEqual(".".utf8) { opened.append(directory) }
            } else {
                let target: [UInt8] = parent.linkTarget(of: name)
                links += 1
                guard !target.isEmpty, links <= Self.maximumLinks else { return nil }
                if target.first == UInt8(ascii: "/") { opened = [] }
                pending += reversedNames(target)
            }
            guard opened.count < SeedManifest.maximumPathLength / 16 else { return nil }
        }
        return opened.last ?? root
    }
}
