internal import CStellarOpenSSL
import StellarCore
internal import StellarPlatform
import SystemPackage

/// Loads PEM files into an `SSL_CTX`, with errors that name the file and the reason.
enum TLSFiles {
    /// Loads a certificate chain and its key.
    static func use(_ identity: RPCTLSConfiguration.Identity, in context: OpaquePointer) throws(RPCTLSError) {
        let (chain, key) = (identity.certificateChainFile, identity.privateKeyFile)
        try checkReadable(chain, "certificate")
        OpenSSLFailure.clear()
        if identity.needsNoChain { _ = COpenSSL_SSL_CTX_set_mode(context, CLong(SSL_MODE_NO_AUTO_CHAIN)) }
        let result =
            identity.needsNoChain
            ? SSL_CTX_use_certificate_file(context, chain, SSL_FILETYPE_PEM)
            : SSL_CTX_use_certificate_chain_file(context, chain)
        guard result == 1 else {
            throw unusable("certificate", chain, OpenSSLFailure.take())
        }
        try checkReadable(key, "key")
        OpenSSLFailure.clear()
        guard SSL_CTX_use_PrivateKey_file(context, key, SSL_FILETYPE_PEM) == 1 else {
            let failure = OpenSSLFailure.take()
            if failure.contains(library: CInt(ERR_LIB_X509), reason: X509_R_KEY_VALUES_MISMATCH)
                || failure.contains(library: CInt(ERR_LIB_X509), reason: X509_R_KEY_TYPE_MISMATCH)
            {
                throw RPCTLSError(.configuration, "key \(key) does not match certificate \(chain)")
            }
            throw unusable("key", key, failure)
        }
        guard SSL_CTX_check_private_key(context) == 1 else {
            throw RPCTLSError(.configuration, "key \(key) does not match certificate \(chain)")
        }
        try checkPrivate(key)
    }

    /// Loads the certificate, key and CAs through the ``TLSLogin`` fast path, if they are all in one file.
    static func useLogin(of client: RPCTLSConfiguration.Client, in context: OpaquePointer) throws(RPCTLSError) -> Bool {
        guard case .file(let path) = client.trustRoots,
            client.identity == .init(certificateFile: path, privateKeyFile: path)
        else { return false }
        try checkReadable(path, "certificate")
        guard TLSLogin.load(path, into: context) else { return false }
        _ = COpenSSL_SSL_CTX_set_mode(context, CLong(SSL_MODE_NO_AUTO_CHAIN))
        try checkPrivate(path)
        return true
    }

    /// Loads the trusted CA certificates.
    static func trust(_ roots: RPCTLSConfiguration.TrustRoots, in context: OpaquePointer) throws(RPCTLSError) {
        OpenSSLFailure.clear()
        switch roots {
        case .system:
            #if os(macOS)
            // OpenSSL's own default is a directory of Homebrew, which may not be installed.
            if SSL_CTX_load_verify_file(context, "/etc/ssl/cert.pem") == 1 { return }
            #endif
            guard SSL_CTX_set_default_verify_paths(context) == 1 else {
                throw RPCTLSError(
                    .configuration,
                    "the system's trust roots cannot be loaded (package ca-certificates): \(OpenSSLFailure.take().reason)"
                )
            }
        case .file(let path):
            try checkReadable(path, "CA certificate")
            guard SSL_CTX_load_verify_file(context, path) == 1 else {
                throw unusable("CA certificate", path, OpenSSLFailure.take())
            }
        }
    }

    /// Advertises the accepted CA names, so that a client with several certificates can choose one. The system store is
    /// too large to advertise.
    static func nameAuthorities(_ roots: RPCTLSConfiguration.TrustRoots, in context: OpaquePointer) {
        guard case .file(let path) = roots, let names = COpenSSL_X509_NAME_list() else { return }
        _ = SSL_add_file_cert_subjects_to_stack(names, path)
        SSL_CTX_set_client_CA_list(context, names)
        OpenSSLFailure.clear()
    }

    private static func unusable(_ what: String, _ path: String, _ failure: OpenSSLFailure) -> RPCTLSError {
        if failure.contains(library: CInt(ERR_LIB_PEM), reason: PEM_R_BAD_PASSWORD_READ) {
            return RPCTLSError(.configuration, "\(what) \(path) is encrypted; decrypt it with openssl pkey")
        }
        if failure.contains(library: CInt(ERR_LIB_PEM), reason: PEM_R_NO_START_LINE)
            || failure.contains(library: CInt(ERR_LIB_X509), reason: X509_R_NO_CERTIFICATE_OR_CRL_FOUND)
            || failure.contains(library: CInt(ERR_LIB_OSSL_DECODER), reason: COpenSSL_ERR_R_UNSUPPORTED())
        {
            return RPCTLSError(.configuration, "\(what) \(path) is not PEM: it has no matching BEGIN line")
        }
        return RPCTLSError(.configuration, "\(what) \(path) cannot be used: \(failure.reason)")
    }

    /// Reports the system's reason for a file that cannot be opened, which is clearer than OpenSSL's.
    private static func checkReadable(_ path: String, _ what: String) throws(RPCTLSError) {
        var status = stat()
        guard stat(path, &status) == 0, access(path, R_OK) == 0 else {
            throw RPCTLSError(.configuration, "\(what) \(path) cannot be read: \(Errno(rawValue: errno))")
        }
        guard status.st_mode & S_IFMT == S_IFREG else {
            throw RPCTLSError(.configuration, "\(what) \(path) is not a file")
        }
    }

    /// Rejects a world-readable private key.
    private static func checkPrivate(_ path: String) throws(RPCTLSError) {
        var status = stat()
        guard stat(path, &status) == 0, status.st_mode & S_IROTH != 0 else { return }
        throw RPCTLSError(
            .configuration,
            "every user of this host can read the key \(path); run: chmod 600 \(path.shellWord)"
        )
    }
}

/// The identity and modification time of a file, to detect a change without reading it.
struct TLSFileStamp: Hashable {
    private var device: UInt = 0
    private var inode: UInt = 0
    private var size = 0
    private var seconds = 0
    private var nanoseconds = 0

    /// A missing path has the zero stamp, so its creation is a change too.
    init(path: String) {
        var status = stat()
        guard stat(path, &status) == 0 else { return }
        device = UInt(truncatingIfNeeded: status.st_dev)
        inode = UInt(status.st_ino)
        size = Int(status.st_size)
        seconds = status.modificationTime.tv_sec
        nanoseconds = status.modificationTime.tv_nsec
    }
}
