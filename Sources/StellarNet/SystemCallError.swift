import Glibc
import StellarCore
import SystemPackage

/// A failed system call.
struct SystemCallError: Error, Hashable, CustomStringConvertible {
    /// errno, positive.
    var number: Int32
    /// The call and its subject, like `mount /run/stellar/ns/a/net`.
    var operation: String
    /// The message from netlink's extended acknowledgement, if any.
    var detail: String?

    init(_ number: Int32, _ operation: String, detail: String? = nil) {
        self.number = number
        self.operation = operation
        self.detail = detail
    }

    var description: String {
        let reason = "\(operation): \(Errno(rawValue: number))"
        guard let detail else { return reason }
        return "\(reason) (\(detail))"
    }

    /// The equivalent user-facing error.
    var stellarError: StellarError {
        let code: StellarError.Code =
            switch number {
            case EPERM, EACCES: .permissionDenied
            case ENOENT, ENODEV: .notFound
            case EEXIST: .alreadyExists
            case EINVAL: .invalidArgument
            case EBUSY: .failedPrecondition
            case ENOSPC, EMFILE, ENFILE, ENOMEM, ENOBUFS: .resourceExhausted
            case EAGAIN, ETIMEDOUT: .deadlineExceeded
            default: .internalError
            }
        let advice = code == .permissionDenied ? "; run as root (CAP_NET_ADMIN and CAP_SYS_ADMIN)" : ""
        return StellarError(code, description + advice)
    }

    /// Throws if a C helper returned `-errno`, and otherwise returns its result.
    @discardableResult
    static func check(_ result: Int32, _ operation: @autoclosure () -> String) throws(SystemCallError) -> Int32 {
        guard result >= 0 else { throw SystemCallError(-result, operation()) }
        return result
    }
}
