import FoundationEssentials
import StellarTestKit

/// Images of Debian's WordPress and MariaDB, with the variables, users, volumes and stop signals of the official images.
enum WordPressImages {
    /// The directory that `scripts/test/app-packages.sh` unpacked the packages into.
    static var packages: String? { ProcessInfo.processInfo.environment["STELLAR_WORDPRESS"] }

    static func wordpress() async throws -> ImageBuilder {
        var builder = try await image(
            of: "wordpress",
            user: (name: "www-data", id: 33),
            files: [
                .init("run", .directory),
                .init("var/www/html", .directory, owner: 33),
            ]
        )
        builder.command = ["apache2", "-f", "/etc/apache2/apache2.conf", "-DFOREGROUND"]
        builder.workingDirectory = "/var/www/html"
        builder.volumes = ["/var/www/html"]
        builder.stopSignal = "SIGWINCH"
        return builder
    }

    static func mariadb() async throws -> ImageBuilder {
        var builder = try await image(
            of: "mariadb",
            user: (name: "mysql", id: 999),
            files: [
                .init("run/mysqld", .directory, owner: 999),
                .init("var/lib/mysql", .directory, owner: 999),
            ]
        )
        builder.command = ["mariadbd"]
        builder.volumes = ["/var/lib/mysql"]
        return builder
    }

    private static func image(
        of name: String,
        user: (name: String, id: Int),
        files: [ImageBuilder.Entry]
    ) async throws -> ImageBuilder {
        let root = "\(packages ?? "")/\(name)"
        let unpacked = try FileManager.default.contentsOfDirectory(atPath: root)
            .map { ImageBuilder.Entry($0, .copy("\(root)/\($0)")) }
        let common: [ImageBuilder.Entry] = [
            .init("etc/passwd", .text("root:x:0:0::/root:/bin/sh\n\(user.name):x:\(user.id):\(user.id)::/:/bin/sh\n")),
            .init("etc/group", .text("root:x:0:\n\(user.name):x:\(user.id):\n")),
        ]
        var builder = try await ImageBuilder.busybox(further: [unpacked, common + files])
        builder.compression = .none
        builder.entrypoint = ["docker-entrypoint.sh"]
        return builder
    }
}
