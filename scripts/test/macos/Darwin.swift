// A substitute for Apple's Darwin module, for test-macos-types.sh. It is never linked.
//
// Swift cannot import variadic C functions and most C macros, so Apple declares them in Swift. If sctl needs one that is
// missing here, take its type from stdlib/public/Platform in the Swift repository. The values do not matter.

@_exported import SwiftGlibc

nonisolated(unsafe) public var errno: CInt = 0
nonisolated(unsafe) public var environ = UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>.allocate(capacity: 1)
// swift-format-ignore: NeverUseImplicitlyUnwrappedOptionals
nonisolated(unsafe) public let MAP_FAILED: UnsafeMutableRawPointer! = nil

public func open(_ path: UnsafePointer<CChar>, _ flags: CInt) -> CInt { -1 }
public func open(_ path: UnsafePointer<CChar>, _ flags: CInt, _ mode: mode_t) -> CInt { -1 }
public func openat(_ directory: CInt, _ path: UnsafePointer<CChar>, _ flags: CInt) -> CInt { -1 }
public func openat(_ directory: CInt, _ path: UnsafePointer<CChar>, _ flags: CInt, _ mode: mode_t) -> CInt { -1 }
public func fcntl(_ descriptor: CInt, _ command: CInt) -> CInt { -1 }
public func fcntl(_ descriptor: CInt, _ command: CInt, _ argument: CInt) -> CInt { -1 }
public func ioctl(_ descriptor: CInt, _ request: UInt, _ argument: UnsafeMutableRawPointer) -> CInt { -1 }

public let SIG_DFL: sig_t? = nil
public let SIG_IGN: sig_t = { _ in }
public let TIOCGWINSZ: UInt = 0

// The C macros are `int`, but Apple's constants have the type of a file mode.
public let S_IFMT: mode_t = 0
public let S_IFIFO: mode_t = 0
public let S_IFCHR: mode_t = 0
public let S_IFDIR: mode_t = 0
public let S_IFBLK: mode_t = 0
public let S_IFREG: mode_t = 0
public let S_IFLNK: mode_t = 0
public let S_IFSOCK: mode_t = 0
public let S_IRWXU: mode_t = 0
public let S_IRUSR: mode_t = 0
public let S_IWUSR: mode_t = 0
public let S_IXUSR: mode_t = 0
public let S_IRWXG: mode_t = 0
public let S_IRGRP: mode_t = 0
public let S_IWGRP: mode_t = 0
public let S_IXGRP: mode_t = 0
public let S_IRWXO: mode_t = 0
public let S_IROTH: mode_t = 0
public let S_IWOTH: mode_t = 0
public let S_IXOTH: mode_t = 0
public let S_ISUID: mode_t = 0
public let S_ISGID: mode_t = 0
public let S_ISVTX: mode_t = 0
