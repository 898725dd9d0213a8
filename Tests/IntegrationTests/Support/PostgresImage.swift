import FoundationEssentials
import StellarTestKit

/// An image of this machine's PostgreSQL, with the user, data directory and stop signal of the official image.
enum PostgresImage {
    static let dataDirectory = "/var/lib/postgresql/data"

    /// The newest major version that Debian's packages have installed.
    static var version: Int? {
        (try? FileManager.default.contentsOfDirectory(atPath: "/usr/lib/postgresql"))?.compactMap { Int($0) }.max()
    }

    /// The directory of the binaries, both on this machine and in the image.
    static var binaries: String { "/usr/lib/postgresql/\(version ?? 0)/bin" }

    static func builder() async throws -> ImageBuilder {
        let major = version ?? 0
        let programs = ["postgres", "initdb", "psql", "pg_dump", "pg_restore", "pg_isready"].map { "\(binaries)/\($0)" }
        let files = ["plpgsql.so", "dict_snowball.so"].map { "/usr/lib/postgresql/\(major)/lib/\($0)" }
        let entrypoint = #"""
            #!/bin/sh -e
            [ "$1" = postgres ] || exec "$@"
            if [ "$(id -u)" = 0 ]; then
                mkdir -p "$PGDATA" /var/run/postgresql
                chown postgres "$PGDATA" /var/run/postgresql
                chmod 700 "$PGDATA"
                exec su postgres -c "PATH=$PATH exec $0 $*"
            fi
            if [ ! -s "$PGDATA/PG_VERSION" ]; then
                [ -z "$POSTGRES_PASSWORD_FILE" ] || POSTGRES_PASSWORD=$(cat "$POSTGRES_PASSWORD_FILE")
                [ -n "$POSTGRES_PASSWORD" ] || { echo 'POSTGRES_PASSWORD is not set'; exit 1; }
                echo "$POSTGRES_PASSWORD" > /tmp/password
                initdb --auth trust --pwfile /tmp/password --no-sync --wal-segsize 1
                echo 'host all all all scram-sha-256' >> "$PGDATA/pg_hba.conf"
                echo "listen_addresses = '*'" >> "$PGDATA/postgresql.conf"
            fi
            exec "$@"
            """#
        let layer =
            try await StandInImages.programs(programs)
            + (files + ["/usr/share/postgresql/\(major)"]).map { .init(String($0.dropFirst()), .copy($0)) } + [
                .init("etc/passwd", .text("root:x:0:0::/root:/bin/sh\npostgres:x:70:70::/:/bin/sh\n"), mode: 0o644),
                .init("usr/share/zoneinfo", .directory),
                .init("usr/local/bin/docker-entrypoint.sh", .text(entrypoint)),
            ]
        var builder = try await ImageBuilder.busybox(command: ["postgres"], further: [layer])
        builder.compression = .none
        builder.environment = ["PATH=/usr/local/bin:/bin:\(binaries)", "PGDATA=\(dataDirectory)"]
        builder.volumes = [dataDirectory]
        builder.entrypoint = ["docker-entrypoint.sh"]
        builder.stopSignal = "SIGINT"
        return builder
    }
}

extension Requirement {
    /// A PostgreSQL server, and rsync to move its data.
    static let postgres = Requirement("postgres", remedy: "apt-get install postgresql rsync") {
        ["\(PostgresImage.binaries)/postgres", "/usr/bin/rsync"].allSatisfy(FileManager.default.fileExists)
    }
}
