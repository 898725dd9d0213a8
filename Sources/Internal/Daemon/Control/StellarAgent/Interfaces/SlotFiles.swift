/// The files of one container on the host.
package struct SlotFiles: Sendable, Hashable {
    /// The path of the file that receives the container's standard output and standard error.
    package var log: String
    package var hosts: String
    package var hostname: String
    package var resolvConf: String
    /// The directory with the container's copies of the service's `files`.
    package var copies: String

    /// Builds the paths of a container's files inside `directory`, the container's own directory on the host.
    package init(directory: String) {
        log = "\(directory)/log"
        hosts = "\(directory)/hosts"
        hostname = "\(directory)/hostname"
        resolvConf = "\(directory)/resolv.conf"
        copies = "\(directory)/files"
    }
}
