import Glibc
import StellarCore
import StellarSystem

extension LayeredRoot {
    /// Writes an `/etc/hosts` for `localhost` to the top layer, if the image's file is missing or empty.
    ///
    /// The snapshot must be writable and not mounted. Does nothing if this process has no access to it.
    func addDefaultHosts() throws {
        guard let top = layers.first, access(top, W_OK) == 0, isFolder("/etc/hosts") != true,
            try contents("/etc/hosts")?.isEmpty ?? true
        else { return }
        let directory = "\(top)/etc"
        switch entry("etc", in: layers) {
        case .file, .link:
            // A link could lead to the host's files.
            return
        case .absent:
            try Disk.makeDirectory(directory)
            guard chmod(directory, 0o755) == 0 else { throw Disk.failure("set the mode of", directory) }
        case .folder(let merged):
            guard let original = merged.first, original != directory else { break }
            try Disk.makeDirectory(directory)
            try copyAttributes(of: original, to: directory)
        }
        let file = "\(directory)/hosts"
        try Disk.replace(file, with: "127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n")
        // The umask must not hide the file from the container's user.
        guard chmod(file, 0o644) == 0 else { throw Disk.failure("set the mode of", file) }
    }
}
