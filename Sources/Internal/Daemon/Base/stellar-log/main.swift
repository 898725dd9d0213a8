// stellar-log writes a container's output to its log, with a timestamp and the stream name on each line.
//
// containerd's shim starts one per container (binary logging in containerd's runtime/v2). Standard output arrives on
// descriptor 3 and standard error on 4; closing descriptor 5 signals readiness. It runs without the daemon, and exits
// when both streams have ended.
//
//     stellar-log path /var/lib/stellar/containers/shop.web.0/log size 10485760 files 5
//
// With `files 0`, it discards the output.
//
// It is Embedded Swift, because the Swift runtime would take most of the memory of each process. Such a program cannot import
// `StellarLogs`, so it compiles that module's `Writing` directory itself, through a symbolic link.

import CStellarLibc

/// One output stream of the container.
struct Source {
    var descriptor: Int32
    var splitter: LogSplitter
}

/// An unfinished line is written after this many milliseconds of silence. It must be well below `SlotRunner.logDelay`, because
/// the streams stay open after the process exits.
let flushTimeout: Int32 = 20

func isOpen(_ descriptor: Int32) -> Bool {
    var status: stat = stat()
    return fstat(descriptor, &status) == 0
}

/// Signals readiness, and then passes the records of both streams to `store` until the streams have ended.
func readOutput(store: ([UInt8]) -> Void) {
    var sources = [
        Source(descriptor: 3, splitter: LogSplitter(.stdout)), Source(descriptor: 4, splitter: LogSplitter(.stderr)),
    ]
    // The buffer is not cleared, so a quiet container never makes more than its first page resident.
    let bufferSize: Int = 64 << 10
    var buffer: [UInt8] = .init(unsafeUninitializedCapacity: bufferSize) { _, count in count = bufferSize }
    // Containers reopen /dev/stdout, even from a user namespace. The shim's pipes belong to root, but have no path that
    // other users could open.
    for source in sources {
        var status = stat()
        if fstat(source.descriptor, &status) == 0, status.st_mode & mode_t(S_IFMT) == S_IFIFO {
            fchmod(source.descriptor, 0o622)
        }
    }
    close(5)

    while !sources.isEmpty {
        var polls = sources.map { pollfd(fd: $0.descriptor, events: Int16(POLLIN), revents: 0) }
        let count = poll(&polls, nfds_t(polls.count), sources.contains { $0.splitter.hasRest } ? flushTimeout : -1)
        if count < 0, errno != EINTR { break }
        let time = LogTime.bytes(LogFile.now())
        var (records, ended) = ([UInt8](), [Int]())
        for index in sources.indices where count == 0 || polls[index].revents != 0 {
            guard count > 0 else {
                sources[index].splitter.flush(at: time, isOver: false, to: &records)
                continue
            }
            let read = CStellarLibc.read(sources[index].descriptor, &buffer, buffer.count)
            if read > 0 {
                sources[index].splitter.add(buffer[..<read], at: time, to: &records)
            } else if read == 0 || errno != EINTR {
                sources[index].splitter.flush(at: time, isOver: true, to: &records)
                ended.append(index)
            }
        }
        for index in ended.reversed() { sources.remove(at: index) }
        store(records)
    }
}

let options: Arguments = Arguments()
guard let path = options["path"], let size = options["size"].flatMap({ Int($0) }), size > 0,
    let files = options["files"].flatMap({ Int($0) }), files >= 0, isOpen(3), isOpen(4)
else {
    let usage = """
        usage: stellar-log path FILE size BYTES files NUMBER 3< OUTPUT 4< ERRORS
        containerd runs this for each container, with its stdout on descriptor 3 and its stderr on descriptor 4.

        """
    let wantsHelp = options.contains("--help")
    _ = Array(usage.utf8).withUnsafeBytes { write(wantsHelp ? STDOUT_FILENO : STDERR_FILENO, $0.baseAddress, $0.count) }
    exit(wantsHelp ? 0 : 64)
}

// The shim sends SIGTERM when the container exits, possibly before its last lines have been read.
for number in [SIGTERM, SIGINT, SIGHUP] { CStellar_ignore_signal(number) }

if files > 0 { LogStarts.add(LogFile.now(), to: path) }
do {
    var log: LogFile = LogFile(path, maximumBytes: size, maximumFiles: files)
    readOutput { records in if files > 0 { log.append(records) } }
}
