// The C library and the Foundation of the system, for `sctl` and the libraries that other programs use. Differences between systems
// belong in this file. The daemon and its engines need Linux anyway.

import CStellarShellPipe

#if canImport(Glibc)
@_exported public import Glibc
#elseif canImport(Musl)
@_exported public import Musl
#elseif canImport(Darwin)
@_exported public import Darwin
#endif

#if canImport(FoundationEssentials)
@_exported public import FoundationEssentials
#else
@_exported public import Foundation  // why: Apple's systems have no smaller module, and no program links a copy there
#endif

/// A variable of the environment; nil also where it is empty.
package func environmentVariable(_ name: String) -> String? {
    getenv(name).map { String(cString: $0) }.flatMap { $0.isEmpty ? nil : $0 }
}

#if canImport(Glibc)
private let streamSocket = CInt(SOCK_STREAM.rawValue)
#else
private let streamSocket = CInt(SOCK_STREAM)
#endif

/// Opens a regular file in a directory for reading; -1 and `errno` if that fails, or if it is anything else.
///
/// On Linux, a container can replace the file with a device, which must not be opened at all.
package func openRegularFile(_ name: [CChar], in directory: CInt) -> CInt {
    #if os(Linux)
    let pathOnly: CInt = 0o10000000
    #else
    let pathOnly: CInt = O_RDONLY | O_NONBLOCK
    #endif
    let handle: CInt = openat(directory, name, pathOnly | O_NOFOLLOW | O_CLOEXEC)
    guard handle >= 0 else { return -1 }
    defer { close(handle) }
    var status: stat = stat()
    guard fstat(handle, &status) == 0, status.st_mode & S_IFMT == S_IFREG else {
        errno = EINVAL
        return -1
    }
    #if os(Linux)
    // Otherwise a lease on the file would block the call.
    return open("/proc/self/fd/\(handle)", O_RDONLY | O_NONBLOCK | O_CLOEXEC)
    #else
    return fcntl(handle, F_DUPFD_CLOEXEC, 0)
    #endif
}

/// Makes two connected stream sockets that other programs do not inherit (socketpair(2)).
package func makeSocketPair() -> (CInt, CInt)? {
    var pair: [CInt] = [-1, -1]
    guard socketpair(AF_UNIX, streamSocket, 0, &pair) == 0 else { return nil }
    for descriptor in pair { _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC) }
    return (pair[0], pair[1])
}

/// Makes a stream socket for paths (unix(7)) that other programs do not inherit; -1 and `errno` if that fails.
package func makeUnixSocket() -> CInt {
    let descriptor = socket(AF_UNIX, streamSocket, 0)
    if descriptor >= 0 { _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC) }
    return descriptor
}

/// The id of the user that connected to a socket for paths (`SO_PEERCRED` of socket(7)); nil if the system does not say.
package func peerUser(of socket: CInt) -> UInt32? {
    #if canImport(Darwin)
    var (user, group) = (uid_t(), gid_t())
    return getpeereid(socket, &user, &group) == 0 ? user : nil
    #else
    // `struct ucred`, which the C library declares only for _GNU_SOURCE.
    var peer: (process: pid_t, user: uid_t, group: gid_t) = (0, 0, 0)
    var length = socklen_t(MemoryLayout.size(ofValue: peer))
    return getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &length) == 0 ? peer.user : nil
    #endif
}

extension stat {
    /// When the content of the file last changed.
    package var modificationTime: timespec {
        #if canImport(Darwin)
        st_mtimespec
        #else
        st_mtim
        #endif
    }

    /// When the content or the attributes of the file last changed. No program can set this time.
    package var changeTime: timespec {
        #if canImport(Darwin)
        st_ctimespec
        #else
        st_ctim
        #endif
    }
}

#if canImport(Darwin)
package typealias SpawnActions = posix_spawn_file_actions_t?
#else
package typealias SpawnActions = posix_spawn_file_actions_t
#endif

/// Initializes the file actions of posix_spawn(3). Call `posix_spawn_file_actions_destroy` when you are done.
package func makeSpawnActions() -> SpawnActions {
    #if canImport(Darwin)
    var actions: SpawnActions = nil
    #else
    var actions = SpawnActions()
    #endif
    posix_spawn_file_actions_init(&actions)
    return actions
}

/// Starts a program from `PATH` with no signal blocked, and returns 0 or an error number. See posix_spawn(3).
///
/// The threads of Swift's task pool block signals. A shell that inherits their mask never returns from `wait`.
package func spawnUnblocked(_ pid: inout pid_t, _ command: [String], actions: inout SpawnActions) -> CInt {
    let arguments = command.map { strdup($0) }
    defer { for argument in arguments { free(argument) } }
    #if canImport(Darwin)
    var attributes: posix_spawnattr_t? = nil
    #else
    var attributes = posix_spawnattr_t()
    #endif
    posix_spawnattr_init(&attributes)
    defer { posix_spawnattr_destroy(&attributes) }
    var none = sigset_t()
    sigemptyset(&none)
    posix_spawnattr_setsigmask(&attributes, &none)
    posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETSIGMASK))
    return posix_spawnp(&pid, command[0], &actions, &attributes, arguments + [nil], environ)
}

/// Starts a shell command, and returns a pipe to its input (mode `w`) or from its output (mode `r`). See popen(3).
package func openShellPipe(_ command: String, mode: String) -> UnsafeMutablePointer<FILE>? {
    CStellar_popen(command, mode)
}

/// Closes the pipe, waits for its command, and returns the status in the format of wait(2).
@discardableResult
package func closeShellPipe(_ stream: UnsafeMutablePointer<FILE>) -> CInt { CStellar_pclose(stream) }

/// The path of this program's binary, without symbolic links.
package var ownBinaryPath: String? {
    #if canImport(Darwin)
    guard let link = Bundle.main.executablePath else { return nil }
    #else
    let link = "/proc/self/exe"
    #endif
    guard let path = realpath(link, nil) else { return nil }
    defer { free(path) }
    return String(cString: path)
}

/// The directory with sctl's logins, and then the one that is used when `XDG_CONFIG_HOME` is not set.
package var clientConfigurationDirectories: [String] {
    [environmentVariable("XDG_CONFIG_HOME"), environmentVariable("HOME").map { "\($0)/.config" }].compactMap(\.self).map
    { "\($0)/stellar" }
}
