import FoundationEssentials
import Glibc
import StellarTestKit
import Testing

/// Tests forged nodes and a node that hangs.
@Suite(
    .tags(.full, .soak),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .grpcio),
    .timeLimit(.minutes(10))
)
struct StrangerFaultTests {
    /// Sends alive messages (memberlist type 4, in MessagePack) for fake nodes at unused ports of this host.
    /// They are encrypted with the gossip key, as in memberlist's `security.go`.
    private static let inventor = """
        import base64, ctypes, os, socket, sys, time
        target, own, count, key = sys.argv[1:]
        ssl = ctypes.CDLL('libcrypto.so.3')
        ssl.EVP_CIPHER_CTX_new.restype = ssl.EVP_aes_256_gcm.restype = ctypes.c_void_p
        context, cipher = ctypes.c_void_p(ssl.EVP_CIPHER_CTX_new()), ctypes.c_void_p(ssl.EVP_aes_256_gcm())
        def seal(data):
            nonce, size = os.urandom(12), ctypes.byref(ctypes.c_int())
            sealed, tag = ctypes.create_string_buffer(len(data)), ctypes.create_string_buffer(16)
            ssl.EVP_EncryptInit_ex(context, cipher, None, base64.b64decode(key), nonce)
            ssl.EVP_EncryptUpdate(context, sealed, size, data, len(data))
            ssl.EVP_EncryptFinal_ex(context, tag, size)
            ssl.EVP_CIPHER_CTX_ctrl(context, 0x10, 16, tag)  # EVP_CTRL_AEAD_GET_TAG
            return bytes([1]) + nonce + sealed.raw + tag.raw
        raw = lambda data: bytes([0xa0 + len(data)]) + data
        sender = socket.socket(type=socket.SOCK_DGRAM)
        witness = socket.socket(type=socket.SOCK_DGRAM)
        witness.bind((own, 10000))
        for number in range(int(count)):
            fields = [(b'Incarnation', b'\\1'), (b'Node', raw(b'invented-%d' % number)), (b'Addr', raw(socket.inet_aton(own))),
                (b'Port', b'\\xcd' + (10000 + number).to_bytes(2, 'big')), (b'Vsn', raw(bytes([1, 5, 2, 0, 0, 0])))]
            sender.sendto(seal(b'\\4\\x85' + b''.join(raw(name) + value for name, value in fields)), (target, 7946))
            time.sleep(0.0005)
            if number == 0:
                witness.settimeout(60)
                print(len(witness.recv(2000)) > 0)
        """

    @Test func forgedNodesAreNotListedOrRetained() async throws {
        try await StellarCluster.with(3) { cluster in
            try await cluster.form()
            let (first, second, killed) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            let daemon = try #require(first.daemon)
            let before = try daemon.kilobytes("VmRSS")
            let count = Soak.either(2000, long: 20_000)
            let sent = try await second.inside(
                "/usr/bin/python3",
                "-c",
                Self.inventor,
                first.address,
                second.address,
                "\(count)",
                first.gossipKeys()[0].base64EncodedString()
            )
            #expect(sent.output == "True\n", "the daemon understands the messages, and probes the first node: \(sent)")
            killed.kill()
            _ = try await first.sees([(first, "alive"), (second, "alive"), (killed, "dead")])
            try await expectEqual(first.listed().count, 3)
            try expectOrder(daemon.kilobytes("VmHWM") - before, <, 50_000)
            for node in [first, second] { await node.stop() }
            try await expectStatus(
                ChildProcess.run("grep", ["-rl", "invented-", first.dataDirectory, second.dataDirectory]),
                1
            )
            for node in cluster.nodes { try await node.start() }
            try await cluster.seeEachOther()
        }
    }

    /// Only `make soak` checks the duration, because only then does the test have the machine to itself.
    @Test(arguments: [2, 3]) func hungNodeDelaysCommandsOnlyBriefly(nodes: Int) async throws {
        // A command waits 15 s for a witness that its majority needs, and 2 s for any other node that has just joined.
        let witnessDelay = Duration.seconds(nodes == 2 ? 15 : 2)
        try await StellarCluster.with(nodes, containerd: .shared) { cluster in
            let image = try await cluster.push("busybox", .busybox())
            try await cluster.form()
            let (first, hanging) = (cluster.nodes[0], cluster.nodes[1])
            try await first.create("old", image, replicas: nodes)
            let commands: [() async throws -> Void] = [
                { try await first.create("new", image, replicas: nodes) },
                { try await first.sctl("apps", "delete", "old") },
            ]
            for command in commands {
                try await cluster.seeEachOther()
                hanging.daemon?.signal(SIGSTOP)
                defer { hanging.daemon?.signal(SIGCONT) }
                let time = try await ContinuousClock().measure(command)
                // Allow five more seconds for the hung node, and one for the command itself.
                #expect(Soak.minutes == nil || time < witnessDelay + .seconds(6), "\(time)")
            }
        }
    }
}

extension BackgroundProcess {
    /// Reads a memory figure of the process: `VmRSS` for current use, `VmHWM` for the peak (proc_pid_status(5)).
    func kilobytes(_ name: String) throws -> Int {
        let status = try String(contentsOf: URL(filePath: "/proc/\(pid)/status"), encoding: .utf8)
        let line = try #require(status.split(separator: "\n").first { $0.hasPrefix("\(name):") })
        return try #require(Int(line.filter(\.isNumber)))
    }
}
