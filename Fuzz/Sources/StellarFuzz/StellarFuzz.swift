import CFuzzer
import Glibc

/// The fuzz targets for decoders of data from peers, files and the kernel. `FUZZ_TARGET` selects one by name.
let targets: [String: @Sendable ([UInt8]) -> Void] = [
    "access": fuzzAccess,
    "appfile": fuzzAppFile,
    "archive": fuzzArchive,
    "host": fuzzHost,
    "yaml": fuzzYAML,
    "compose": fuzzCompose,
    "interpolation": fuzzInterpolation,
    "apprecords": fuzzAppRecords,
    "tables": fuzzTables,
    "cni": fuzzCNI,
    "cron": fuzzCron,
    "deframer": fuzzDeframer,
    "dns": fuzzDNS,
    "files": fuzzFiles,
    "folder": fuzzFolder,
    "copy": fuzzCopy,
    "seeds": fuzzSeeds,
    "gateway": fuzzGateway,
    "graphs": fuzzGraphs,
    "headers": fuzzHeaders,
    "http2": fuzzHTTP2,
    "keyring": fuzzKeyring,
    "log": fuzzLog,
    "lzw": fuzzLZW,
    "netlink": fuzzNetlink,
    "packet": fuzzPacket,
    "password": fuzzPassword,
    "protobuf": fuzzProtobuf,
    "proxy": fuzzProxy,
    "registry": fuzzRegistry,
    "response": fuzzResponse,
    "remedy": fuzzRemedy,
    "request": fuzzRequest,
    "secrets": fuzzSecrets,
    "spec": fuzzSpec,
    "storage": fuzzStorageURL,
    "store": fuzzStore,
    "stream": fuzzStream,
    "text": fuzzText,
    "timeout": fuzzTimeout,
    "timezone": fuzzTimeZone,
    "tls": fuzzTLS,
    "volumes": fuzzVolumes,
    "values": fuzzValues,
]

private let chosen: @Sendable ([UInt8]) -> Void = {
    let name = getenv("FUZZ_TARGET").map { String(cString: $0) } ?? ""
    guard let target = targets[name] else {
        print("FUZZ_TARGET must be one of \(targets.keys.sorted().joined(separator: ", "))")
        exit(2)
    }
    return target
}()

/// The function that libFuzzer calls for each input (llvm.org/docs/LibFuzzer.html).
@_cdecl("LLVMFuzzerTestOneInput")
public func test(_ start: UnsafePointer<UInt8>?, _ count: Int) -> CInt {
    chosen(Array(UnsafeBufferPointer(start: start, count: count)))
    return 0
}

/// The entry point. SwiftPM links this symbol as `main`, in place of libFuzzer's own. Without `FUZZ_TARGET`, it lists
/// the targets.
@_cdecl("StellarFuzz_main")
public func start(
    _ count: CInt,
    _ arguments: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>?
) -> CInt {
    guard getenv("FUZZ_TARGET") != nil else {
        for name in targets.keys.sorted() { print(name) }
        return 0
    }
    var count = count
    var arguments = arguments
    return LLVMFuzzerRunDriver(&count, &arguments) { test($0, $1) }
}

/// Asserts an invariant. If it fails, the process aborts and the fuzzer saves the input.
func require(_ condition: Bool, _ what: String) {
    guard !condition else { return }
    // Use write instead of print, because abort discards buffered output.
    _ = "violated: \(what)\n".withCString { write(STDERR_FILENO, $0, strlen($0)) }
    abort()
}
