import FoundationEssentials
import StellarCore
import StellarTestKit
import Testing

@testable import StellarRuntime

struct OCISpecificationTests {
    private static let host = HostFacts(
        unifiedCgroups: false,
        limitsSwap: true,
        controllers: ["cpu", "memory", "pids"],
        capabilities: Set(StellarCore.Capabilities.known)
    )

    private func image(
        _ config: String = #"{"Cmd":["redis-server"],"Env":["A=1","B=2"],"WorkingDir":"/data"}"#
    ) throws
        -> ImageConfiguration
    {
        try ImageConfiguration(
            parsing: Data(#"{"os":"linux","architecture":"amd64","config":\#(config)}"#.utf8),
            name: "test"
        )
    }

    private func input(_ change: (inout SpecInput) -> Void = { _ in }) throws -> SpecInput {
        var input = SpecInput(
            id: "example.redis.0",
            namespace: "default",
            service: Service(name: "redis", image: "docker.io/library/redis:alpine"),
            image: try image(),
            user: ImageUser(uid: 0, gid: 0),
            networkNamespace: "/run/stellar/ns/example.redis.0/net",
            hostsFile: "/d/hosts",
            resolvConf: "/d/resolv.conf",
            host: Self.host
        )
        change(&input)
        return input
    }

    private func make(_ change: (inout SpecInput) -> Void = { _ in }) throws -> OCISpecification {
        try OCISpecification.make(input(change))
    }

    @Test func theWholeDocumentIsAsExpected() throws {
        var specification = try make()
        // The filter has its own tests.
        #expect(specification.linux.seccomp != nil)
        specification.linux.seccomp = nil
        let text = String(decoding: try specification.json(), as: UTF8.self)
        let capabilities = SpecDefaults.capabilities.map { "\"\($0)\"" }.joined(separator: ",")
        let expected = [
            #"{"annotations":{"stellar.io/container":"example.redis.0"},"#,
            #""hostname":"example.redis.0","linux":{"cgroupsPath":"/default/example.redis.0","maskedPaths":["/proc/acpi","#,
            #""/proc/asound","/proc/kcore","/proc/keys","/proc/latency_stats","/proc/timer_list","/proc/timer_stats","#,
            #""/proc/sched_debug","/sys/firmware","/proc/scsi","/proc/interrupts","/sys/devices/virtual/powercap"],"#,
            #""namespaces":[{"type":"pid"},{"type":"ipc"},{"type":"uts"},{"type":"mount"},"#,
            #"{"path":"/run/stellar/ns/example.redis.0/net","type":"network"}],"#,
            #""readonlyPaths":["/proc/bus","/proc/fs","/proc/irq","/proc/sys","/proc/sysrq-trigger"],"#,
            #""resources":{"devices":[{"access":"rwm","allow":false}],"pids":{"limit":4096}},"#,
            #""sysctl":{"net.ipv4.ip_unprivileged_port_start":"0","#,
            #""net.ipv4.ping_group_range":"0 2147483647"}},"mounts":["#,
            #"{"destination":"/etc/hosts","options":["rbind","rprivate","rw"],"source":"/d/hosts","type":"bind"},"#,
            #"{"destination":"/etc/resolv.conf","options":["rbind","rprivate","rw"],"#,
            #""source":"/d/resolv.conf","type":"bind"},"#,
            #"{"destination":"/proc","options":["nosuid","noexec","nodev"],"source":"proc","type":"proc"},"#,
            #"{"destination":"/dev","options":["nosuid","strictatime","mode=755","size=65536k"],"#,
            #""source":"tmpfs","type":"tmpfs"},"#,
            #"{"destination":"/dev/pts","options":["nosuid","noexec","newinstance","ptmxmode=0666","mode=0620","gid=5"],"#,
            #""source":"devpts","type":"devpts"},"#,
            #"{"destination":"/dev/shm","options":["nosuid","noexec","nodev","mode=1777","size=65536k"],"#,
            #""source":"shm","type":"tmpfs"},"#,
            #"{"destination":"/dev/mqueue","options":["nosuid","noexec","nodev"],"source":"mqueue","type":"mqueue"},"#,
            #"{"destination":"/sys","options":["nosuid","noexec","nodev","ro"],"source":"sysfs","type":"sysfs"},"#,
            #"{"destination":"/sys/fs/cgroup","options":["nosuid","noexec","nodev","relatime","ro"],"#,
            #""source":"cgroup","type":"cgroup"}],"ociVersion":"1.0.2","#,
            #""process":{"args":["redis-server"],"capabilities":{"bounding":[\#(capabilities)],"#,
            #""effective":[\#(capabilities)],"permitted":[\#(capabilities)]},"cwd":"/data","#,
            #""env":["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin","#,
            #""HOSTNAME=example.redis.0","A=1","B=2"],"noNewPrivileges":false,"oomScoreAdj":0,"#,
            #""rlimits":[{"hard":524288,"soft":1024,"type":"RLIMIT_NOFILE"}],"#,
            #""user":{"additionalGids":[0],"gid":0,"uid":0}},"root":{"path":"rootfs","readonly":false}}"#,
        ].joined()
        #expect(text == expected)
    }

    @Test func theServicesArgumentsReplaceEntrypointAndCommand() throws {
        let image = try image(#"{"Entrypoint":["/entry"],"Cmd":["serve"]}"#)
        try expectEqual(make { $0.image = image }.process.args, ["/entry", "serve"])
        try expectEqual(
            make {
                $0.image = image
                $0.service.process.args = ["sh"]
            }.process.args,
            ["sh"]
        )
    }

    @Test func imageWithoutCommandErrorSuggestsFix() throws {
        let image = try image("{}")
        #expect(throws: StellarError.self) { try make { $0.image = image } }
        do {
            _ = try make { $0.image = image }
        } catch let error as StellarError {
            #expect(error.description.contains("service redis"))
            #expect(error.description.contains("process.args"))
        }
    }

    @Test func theServicesEnvironmentOverridesTheImages() throws {
        let env = try make { $0.service.process.env = ["B=3", "PATH=/x", "C=a=b"] }.process.env
        #expect(env == ["PATH=/x", "HOSTNAME=example.redis.0", "A=1", "B=3", "C=a=b"])
    }

    @Test func limitsAreSet() throws {
        let resources = try make {
            $0.service.resources = .init(cpuMillis: 1500, memory: 64 << 20, pids: 7)
        }.linux.resources
        #expect(resources.cpu == .init(quota: 150_000, period: 100_000))
        #expect(resources.memory == .init(limit: 64 << 20, swap: 64 << 20))
        #expect(resources.pids == .init(limit: 7))
        let withoutSwap = try make {
            $0.service.resources.memory = 64 << 20
            $0.host.limitsSwap = false
        }.linux.resources
        #expect(withoutSwap.memory == .init(limit: 64 << 20, swap: nil))
    }

    @Test(arguments: ["cpu", "memory", "pids"])
    func aLimitThatTheKernelCannotEnforceIsAnError(controller: String) throws {
        let error = #expect(throws: StellarError.self) {
            try make {
                $0.service.resources = .init(cpuMillis: 500, memory: 64 << 20, pids: 7)
                $0.host.controllers.remove(controller)
            }
        }
        #expect(error?.description.contains("resources.\(controller)") == true)
        #expect(error?.description.contains("service redis") == true)
        // A service without limits needs no controller.
        try expectNil(make { $0.host.controllers = [] }.linux.resources.memory)
    }

    @Test func cgroupsOfVersionTwoHaveTheirOwnNamespace() throws {
        let types = try make { $0.host.unifiedCgroups = true }.linux.namespaces.map(\.type)
        #expect(types == ["pid", "ipc", "uts", "mount", "network", "cgroup"])
    }

    @Test func withoutANetworkNamespaceTheContainerGetsAnEmptyOne() throws {
        let network = try make { $0.networkNamespace = nil }.linux.namespaces.first { $0.type == "network" }
        #expect(network == .init(type: "network", path: nil))
    }

    @Test func capabilitiesAreDroppedThenAdded() throws {
        func names(_ change: StellarCore.Capabilities) throws -> [String] {
            try make { $0.service.capabilities = change }.process.capabilities.bounding
        }
        try expectEqual(names(.init(add: ["CAP_NET_ADMIN"], drop: ["ALL"])), ["CAP_NET_ADMIN"])
        try expectValue(names(.init(drop: ["CAP_MKNOD"]))) { !$0.contains("CAP_MKNOD") }
        try expectEqual(names(.init(add: ["CAP_CHOWN"])), SpecDefaults.capabilities)
        try expectEqual(names(.init(add: ["ALL"])), StellarCore.Capabilities.known)
    }

    @Test func aCapabilityThatTheDaemonDoesNotHaveIsAnError() throws {
        do {
            _ = try make {
                $0.host.capabilities.remove("CAP_SYS_RESOURCE")
                $0.service.capabilities.add = ["CAP_SYS_RESOURCE"]
            }
            Issue.record("no error")
        } catch let error as StellarError {
            #expect(error.description.contains("CAP_SYS_RESOURCE"))
        }
        // "ALL" is all that the daemon has.
        let all = try make {
            $0.host.capabilities.remove("CAP_SYS_RESOURCE")
            $0.service.privileged = true
        }
        #expect(!all.process.capabilities.bounding.contains("CAP_SYS_RESOURCE"))
    }

    @Test func privilegedContainersGetHostPrivileges() throws {
        let device = OCISpecification.Device(
            path: "/dev/kvm",
            type: "c",
            major: 10,
            minor: 232,
            fileMode: 0o660,
            uid: 0,
            gid: 0
        )
        let specification = try make {
            $0.service.privileged = true
            $0.devices = [device]
        }
        #expect(specification.linux.seccomp == nil)
        #expect(specification.linux.maskedPaths.isEmpty && specification.linux.readonlyPaths.isEmpty)
        #expect(specification.linux.devices == [device])
        #expect(specification.linux.resources.devices == [.init(allow: true, access: "rwm")])
        #expect(!specification.process.noNewPrivileges)
        #expect(specification.mounts.first { $0.destination == "/sys" }?.options.contains("rw") == true)
    }

    @Test(arguments: ["/dev/null", "/dev/dri/null", "/devices/null"]) func plantedDevicesAreRecognized(path: String) {
        let device = OCISpecification.Device(path: path, type: "c", major: 1, minor: 3, fileMode: 0, uid: 0, gid: 0)
        #expect(device.isAtKernelPath == (path == "/dev/null"))
    }

    @Test(arguments: ["usb/modem", "by-id/modem", "alias/modem", "usb/bus/zero"], ["", "/usb", "/alias"])
    func replaceableDevicesAreRefused(device: String, mounted: String) throws {
        let root = try TemporaryDirectory.make()
        defer { TemporaryDirectory.remove(root) }
        for name in ["usb", "usb2", "by-id"] {
            try FileManager.default.createDirectory(atPath: "\(root)/\(name)", withIntermediateDirectories: true)
        }
        let links = [
            "usb/modem": "/dev/zero", "usb/bus": "/dev", "by-id/modem": "../usb/modem", "alias": "\(root)/usb",
        ]
        for (name, target) in links {
            try FileManager.default.createSymbolicLink(atPath: "\(root)/\(name)", withDestinationPath: target)
        }
        var service = Service(name: "modem", image: "img")
        service.devices = [.init(source: "\(root)/\(device)", destination: "/dev/modem")]
        service.mounts = [.init(source: root + mounted, destination: "/usb")]
        let error = #expect(throws: StellarError.self) { try ServiceDevices(service) }
        #expect(error?.message.contains("mount \(root + mounted) read-only") == true)

        service.mounts[0].options = ["ro"]
        service.mounts += ["\(root)/usb2", "/dev/zero"].map { .init(source: $0, destination: $0) }
        try expectEqual(ServiceDevices(service).rules.map(\.minor), [5])
    }

    @Test func devicesWithTheKernelsNameMayBeInWritableDirectories() throws {
        var service = Service(name: "modem", image: "img")
        service.devices = [.init(source: "/dev/null", destination: "/dev/modem")]
        service.mounts = [.init(source: "/dev", destination: "/host/dev")]
        try expectEqual(ServiceDevices(service).rules.map(\.minor), [3])
    }

    @Test func cdiDevicesShareTheEditsOfTheirFile() throws {
        let directory = "/tmp/stellar-cdi-\(UUID())"
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let file = """
            {"kind": "a.b/gpu", "containerEdits": {"env": ["A=cdi"], "hooks": [{"hookName": "prestart", "path": "/h"}]},
             "devices": [
              {"name": "0", "containerEdits": {"deviceNodes": [{"path": "/dev/g0", "hostPath": "/dev/null", "major": 9}]}},
              {"name": "1", "containerEdits": {"additionalGids": [44]}}]}
            """
        for (name, text) in ["broken.yaml": "[", "gpu.json": file] {
            try text.write(toFile: "\(directory)/\(name)", atomically: true, encoding: .utf8)
        }
        var service = Service(name: "model", image: "img")
        service.devices = [.init(source: "a.b/gpu=0"), .init(source: "a.b/gpu=1")]
        var specification = try make()
        try ServiceDevices(service, cdiDirectories: [directory]).apply(to: &specification)
        #expect(specification.hooks == ["prestart": [.init(path: "/h", env: [SpecDefaults.path])]])
        #expect(specification.process.env.filter { $0.hasPrefix("A=") } == ["A=cdi"])
        #expect(specification.process.user.additionalGids.contains(44))
        #expect(specification.linux.resources.devices.map(\.major) == [nil, 1])
        for (name, advice) in ["a.b/gpu=2": "one of a.b/gpu=0, a.b/gpu=1", "c.d/gpu=0": "broken.yaml is not a valid"] {
            service.devices = [.init(source: name)]
            let error = #expect(throws: StellarError.self) { try ServiceDevices(service, cdiDirectories: [directory]) }
            #expect(error?.message.contains(advice) == true)
        }
    }

    @Test func devicesOfTheServiceAreAllowedByNumber() throws {
        var service = Service(name: "modem", image: "img")
        service.devices = [.init(source: "/dev/null", destination: "/dev/modem", access: "rw")]
        let found = try ServiceDevices(service)
        let specification = try make { ($0.devices, $0.deviceRules) = (found.devices, found.rules) }
        #expect(specification.linux.devices?.map(\.path) == ["/dev/modem"])
        #expect(
            specification.linux.resources.devices == [
                .init(allow: false, access: "rwm"),
                .init(allow: true, type: "c", major: 1, minor: 3, access: "rw"),
            ]
        )
        service.devices = [.init(source: "/dev/no-such-device")]
        #expect(throws: StellarError.self) { try ServiceDevices(service) }
    }

    @Test(
        arguments: [
            ([], [], [], ["/entry", "serve"]), ([], [], ["check"], ["/entry", "check"]),
            ([], ["/other"], [], ["/other"]), ([], ["/other"], ["check"], ["/other", "check"]),
            (["run", "it"], [], [], ["run", "it"]),
        ] as [([String], [String], [String], [String])]
    )
    func entrypointAndCommand(args: [String], entrypoint: [String], command: [String], expected: [String]) throws {
        let image = try image(#"{"Entrypoint":["/entry"],"Cmd":["serve"]}"#)
        let specification = try make {
            $0.image = image
            ($0.service.process.args, $0.service.process.entrypoint) = (args, entrypoint)
            $0.service.process.command = command
        }
        #expect(specification.process.args == expected)
    }

    @Test func rareOptions() throws {
        let specification = try make {
            $0.service.hostname = "mail.example.org"
            $0.service.hasInit = true
            $0.service.sharedMemory = 256 << 20
            $0.service.sysctls = ["net.core.somaxconn": "4096", "net.ipv4.ip_unprivileged_port_start": "1024"]
            $0.service.ulimits = [
                .init(name: "memlock", soft: ProcessLimit.unlimited, hard: ProcessLimit.unlimited),
                .init(name: "nofile", soft: 65_536, hard: 65_536),
            ]
            $0.service.resources.outOfMemoryScore = 500
        }
        #expect(specification.hostname == "mail.example.org")
        #expect(specification.process.env.contains("HOSTNAME=mail.example.org"))
        #expect(specification.process.args.prefix(2) == ["/sbin/docker-init", "--"])
        #expect(specification.mounts.contains { $0.destination == "/sbin/docker-init" && $0.options.contains("ro") })
        let memory = specification.mounts.first { $0.destination == "/dev/shm" }
        #expect(memory?.options.contains("size=268435456") == true)
        #expect(specification.linux.sysctl?["net.core.somaxconn"] == "4096")
        #expect(specification.linux.sysctl?["net.ipv4.ip_unprivileged_port_start"] == "1024")
        #expect(
            specification.process.rlimits == [
                .init(type: "RLIMIT_MEMLOCK", hard: .max, soft: .max),
                .init(type: "RLIMIT_NOFILE", hard: 65_536, soft: 65_536),
            ]
        )
        #expect(specification.process.oomScoreAdj == 500)
    }

    @Test func limitsAboveDaemonLimitsAreRejected() throws {
        var host = Self.host
        host.capabilities.remove("CAP_SYS_RESOURCE")
        (host.openFiles, host.outOfMemoryScore) = (4096, 0)
        let poor = host
        for change in [
            { $0.service.ulimits = [.init(name: "nofile", soft: 5000, hard: 5000)] },
            { $0.service.resources.outOfMemoryScore = -1 },
        ] as [(inout SpecInput) -> Void] {
            let input = try input {
                $0.host = poor
                change(&$0)
            }
            #expect(throws: StellarError.self) { try OCISpecification.make(input) }
        }
    }

    @Test func serviceMountsReplaceDefaultsAndPrecedeKernelMounts() throws {
        let mounts = try make {
            $0.service.mounts = [
                .init(type: "bind", source: "/srv", destination: "/data", options: ["ro"]),
                .init(type: "tmpfs", destination: "/dev/shm", options: ["size=1g"]),
                .init(type: "bind", source: "/h", destination: "/etc/hosts", options: ["bind"]),
            ]
        }.mounts
        #expect(
            mounts.map(\.destination).drop { $0 != "/data" }.starts(with: ["/data", "/etc/hosts", "/proc", "/dev"])
        )
        #expect(mounts.last?.destination == "/dev/shm")
        #expect(mounts.filter { $0.destination == "/dev/shm" }.count == 1)
        #expect(mounts.filter { $0.destination == "/etc/hosts" }.map(\.source) == ["/h"])
        #expect(mounts.first { $0.destination == "/data" }?.options == ["rbind", "ro", "rro"])
        #expect(mounts.first { $0.destination == "/etc/hosts" }?.options == ["bind"])
        #expect(mounts.first { $0.destination == "/dev/shm" }?.source == "tmpfs")
    }

    @Test func readOnlyBindMountIsRecursive() throws {
        func options(_ options: [String], recursive: Bool) throws -> [String]? {
            try make {
                $0.host.setsMountsRecursively = recursive
                $0.service.mounts = [.init(type: "bind", source: "/srv", destination: "/data", options: options)]
            }.mounts.first { $0.type == "bind" && $0.source == "/srv" }?.options
        }
        try expectEqual(options(["ro"], recursive: true), ["rbind", "ro", "rro"])
        try expectEqual(options(["ro"], recursive: false), ["rbind", "ro"])
        try expectEqual(options(["rw"], recursive: true), ["rbind", "rw"])
    }

    /// Images have files in /run; with a read-only root file system nothing could be written there.
    @Test func readOnlyRootIsSetAndHasAWritableRun() throws {
        let specification = try make { $0.service.readOnly = true }
        #expect(specification.root.readonly)
        #expect(specification.mounts.contains { $0.destination == "/run" && $0.type == "tmpfs" })
        #expect(specification.mounts.first { $0.destination == "/etc/hosts" }?.options.last == "ro")
        try expectValue(make().mounts) { !$0.contains { $0.destination == "/run" } }
    }

    @Test func appArmorConfinesContainersThatMayNotMount() throws {
        func profile(_ change: (inout Service) -> Void) throws -> String? {
            try make {
                $0.host.hasAppArmor = true
                change(&$0.service)
            }.process.apparmorProfile
        }
        try expectEqual(profile { _ in }, "stellar-default")
        try expectNil(profile { $0.privileged = true })
        try expectNil(profile { $0.capabilities.add = ["CAP_SYS_ADMIN"] })
        try expectNil(make().process.apparmorProfile)
    }

    @Test func openFilesStayWithinWhatTheDaemonCanRaise() throws {
        func limit(_ change: (inout HostFacts) -> Void) throws -> OCISpecification.Rlimit? {
            try make { change(&$0.host) }.process.rlimits.first
        }
        try expectEqual(limit { $0.openFiles = 4096 }, .init(type: "RLIMIT_NOFILE", hard: 524_288, soft: 1024))
        let limited = try limit {
            $0.openFiles = 4096
            $0.capabilities.remove("CAP_SYS_RESOURCE")
        }
        #expect(limited == .init(type: "RLIMIT_NOFILE", hard: 4096, soft: 1024))
    }

    /// With Debian's unit containerd has -998: the kernel would kill everything else before a container that leaks.
    @Test func containersAreNotProtectedFromOOMKiller() throws {
        try expectEqual(make { $0.host.outOfMemoryScore = -998 }.process.oomScoreAdj, 0)
        try expectEqual(make { $0.host.outOfMemoryScore = 100 }.process.oomScoreAdj, 100)
    }
}
