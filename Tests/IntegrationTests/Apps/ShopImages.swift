import FoundationEssentials
import StellarTestKit
import Testing

/// The images of `Examples/shop`. They have the same files and settings as its Dockerfiles, but take nginx and Python from this
/// machine's Debian packages, so building them needs neither a network nor Docker.
struct ShopImages {
    /// The contents of source files, by their path in the image's directory of the example.
    typealias Sources = [String: String]

    static let example = Checkout.path("Examples/shop")
    private static let packages = "/usr/lib/python3/dist-packages"

    private let nginx: [ImageBuilder.Entry]
    private let python: [ImageBuilder.Entry]

    init() async throws {
        nginx = try await StandInImages.programs(["/usr/sbin/nginx"])
        python = try await Self.pythonLayer()
    }

    /// Reads the directory `web` or `app` of the example.
    static func sources(in name: String) async throws -> Sources {
        let directory = "\(example)/\(name)"
        var sources = Sources()
        for path in try await find([directory, "-type", "f", "-not", "-name", "*.pyc"]) {
            sources[String(path.dropFirst(directory.count + 1))] = try read(path)
        }
        return sources
    }

    static func read(_ path: String) throws -> String {
        try String(contentsOf: URL(filePath: path), encoding: .utf8)
    }

    func web(from sources: Sources) async throws -> ImageBuilder {
        let files = try [("nginx.conf", "etc/nginx"), ("index.html", "srv")].map { name, directory in
            ImageBuilder.Entry("\(directory)/\(name)", .text(try #require(sources[name])), mode: 0o644)
        }
        return try await Self.image(layers: [nginx, files], dockerfile: try #require(sources["Dockerfile"]))
    }

    func app(from sources: Sources) async throws -> ImageBuilder {
        let files = sources.map { ImageBuilder.Entry("app/\($0.key)", .text($0.value), mode: 0o644) }
        return try await Self.image(layers: [python, files], dockerfile: try #require(sources["Dockerfile"]))
    }

    /// nginx with the paths of the official image, serving a default page on port 80.
    func plainNginx() async throws -> ImageBuilder {
        let files = [
            "etc/nginx/nginx.conf":
                "user root; pid /tmp/nginx.pid; events {} http { access_log /dev/stdout; include conf.d/*.conf; }",
            "etc/nginx/conf.d/default.conf": "server { listen 80; root /usr/share/nginx/html; }",
            "usr/share/nginx/html/index.html": "<h1>Welcome to nginx!</h1>\n",
            "etc/passwd": "root:x:0:0::/root:/bin/sh\n",
            "etc/group": "root:x:0:\n",
        ].map { ImageBuilder.Entry($0, .text($1), mode: 0o644) }
        let dockerfile = #"CMD ["/usr/sbin/nginx", "-g", "daemon off;"]"#
        return try await Self.image(
            layers: [nginx, files + [.init("var/lib/nginx", .directory)]],
            dockerfile: dockerfile
        )
    }

    /// Python with gunicorn, Flask and psycopg2, as a base image for builds.
    func plainPython() async throws -> ImageBuilder {
        try await Self.image(layers: [python, [.init("usr/bin/python", .link(to: "python3"))]], dockerfile: "")
    }

    /// Applies the Dockerfile's settings. `layers` replaces its `FROM`, `RUN` and `COPY` instructions.
    private static func image(layers: [[ImageBuilder.Entry]], dockerfile: String) async throws -> ImageBuilder {
        var builder = try await ImageBuilder.busybox(further: layers)
        builder.compression = .none
        for line in dockerfile.split(separator: "\n") where line.first?.isUppercase == true {
            let instruction = line.prefix { $0 != " " }
            let value = String(line.dropFirst(instruction.count + 1))
            switch instruction {
            case "CMD": builder.command = try JSONDecoder().decode([String].self, from: Data(value.utf8))
            case "ENV": builder.environment.append(value)
            case "STOPSIGNAL": builder.stopSignal = value
            case "USER": builder.user = value
            case "WORKDIR": builder.workingDirectory = value
            default: try #require(["FROM", "RUN", "COPY"].contains(instruction))
            }
        }
        return builder
    }

    /// Python, its standard library, gunicorn, Flask and psycopg2.
    private static func pythonLayer() async throws -> [ImageBuilder.Entry] {
        let script = "import os, sys; print(os.path.dirname(os.__file__), sys.implementation.cache_tag, end='')"
        let words = try await ChildProcess.check("/usr/bin/python3", ["-c", script]).split(separator: " ")
        let library = String(words[0])
        let cacheTag = words[1]
        let names = [
            "blinker", "click", "flask", "gunicorn", "itsdangerous", "jinja2", "markupsafe", "pkg_resources",
            "psycopg2", "werkzeug",
        ]
        let directories = try FileManager.default.contentsOfDirectory(atPath: packages)
            .filter { names.contains($0.prefix { $0 != "-" }.lowercased()) }
            .map { "\(packages)/\($0)" }
        let unused = ["__pycache__", "config-*", "distutils", "lib2to3", "pydoc_data", "test", "sitecustomize.py"]
        let pruned = unused.flatMap { ["-name", $0, "-prune", "-o"] }
        let files = try await find([library] + directories + pruned + ["-type", "f", "-print"])

        let binaries = ["/usr/bin/python3"] + files.filter { $0.hasSuffix(".so") }
        var entries = try await StandInImages.programs(binaries)
        entries.append(.init("usr/bin/gunicorn", .copy("/usr/bin/gunicorn")))
        for path in files where !path.hasSuffix(".so") {
            let name = path.split(separator: "/").last ?? ""
            let cached = "\(path.dropLast(name.count))__pycache__/\(name.dropLast(2))\(cacheTag).pyc"
            // Layers have no modification times, so Python would ignore its cache and compile every module at each start.
            // It does use bytecode that takes the place of the source file.
            if path.hasSuffix(".py"), FileManager.default.fileExists(atPath: cached) {
                entries.append(.init("\(path.dropFirst())c", .copy(cached)))
            } else {
                entries.append(.init(String(path.dropFirst()), .copy(path)))
            }
        }
        return entries
    }

    private static func find(_ arguments: [String]) async throws -> [String] {
        try await ChildProcess.check("find", arguments).split(separator: "\n").map(String.init)
    }
}

extension Requirement {
    /// The packages that the Dockerfiles of `Examples/shop` install.
    static let shop = Requirement("shop", remedy: "apt-get install nginx gunicorn python3-flask python3-psycopg2") {
        let imports = try? await ChildProcess.run("/usr/bin/python3", ["-c", "import flask, psycopg2"])
        return imports?.status == 0
            && ["/usr/sbin/nginx", "/usr/bin/gunicorn"].allSatisfy(FileManager.default.fileExists)
    }
}
