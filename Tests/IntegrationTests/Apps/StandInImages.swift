import FoundationEssentials
import StellarTestKit

/// Stand-ins for popular images, with the same users, entrypoints, directories and ports. Their programs are shell
/// scripts, and they store data in Redis.
enum StandInImages {
    /// Shell functions: `ask HOST PORT COMMAND` sends a Redis command, and `get HOST PORT PATH` requests a page.
    static let functions = #"""
        ask() { printf '%s\r\nQUIT\r\n' "$3" | nc "$1" "$2" | tr -d '\r'; }
        get() { printf 'GET %s HTTP/1.0\r\n\r\n' "$3" | nc "$1" "$2" | sed '1,/^\r*$/d'; }
        """#

    static func script(_ path: String, _ text: String) -> ImageBuilder.Entry {
        .init(path, .text("#!/bin/sh\n\(functions)\n\(text)\n"))
    }

    /// A CGI script whose output httpd serves as a page.
    static func page(_ path: String, _ text: String) -> ImageBuilder.Entry {
        script("\(path)", #"printf 'Content-Type: text/plain\r\n\r\n'"# + "\n\(text)")
    }

    /// A stand-in for postgres. The entrypoint starts as root, creates its directories, and switches to its own user.
    /// The server keeps its socket in /var/run and its data in a directory on the node.
    static func postgres() async throws -> ImageBuilder {
        var builder = try await ImageBuilder.busybox(
            further: [
                try await redis() + [
                    .init("etc/passwd", .text("root:x:0:0::/root:/bin/sh\npostgres:x:70:70::/:/bin/sh\n"), mode: 0o644),
                    script(
                        "usr/local/bin/docker-entrypoint.sh",
                        #"""
                        set -e
                        if [ "$(id -u)" = 0 ]; then
                            mkdir -p "$PGDATA" /var/run/postgresql
                            chown postgres "$PGDATA" /var/run/postgresql
                            chmod 700 "$PGDATA"
                            exec su postgres -c "exec $0 $*"
                        fi
                        if [ ! -s "$PGDATA/PG_VERSION" ]; then
                            [ -n "$POSTGRES_PASSWORD$POSTGRES_HOST_AUTH_METHOD" ] || { echo 'no password is set'; exit 1; }
                            echo 14 > "$PGDATA/PG_VERSION"
                        fi
                        exec "$@"
                        """#
                    ),
                    script("usr/local/bin/pg_isready", "ask 127.0.0.1 5432 PING | grep -q PONG"),
                    script(
                        "usr/local/bin/postgres",
                        #"""
                        exec redis-server --port 5432 --unixsocket /var/run/postgresql/.s.PGSQL.5432 --protected-mode no \
                            --dir "$PGDATA" --appendonly yes
                        """#
                    ),
                ]
            ]
        )
        builder.environment.append("PGDATA=/var/lib/postgresql/data")
        builder.volumes = ["/var/lib/postgresql/data"]
        builder.entrypoint = ["docker-entrypoint.sh"]
        builder.command = ["postgres"]
        builder.stopSignal = "SIGINT"
        return builder
    }

    /// A stand-in for the Immich server. It runs as root, stores photos in /data, and exits if the database stays
    /// unreachable.
    static func immichServer() async throws -> ImageBuilder {
        var builder = try await ImageBuilder.busybox(
            further: [
                [
                    script(
                        "bin/start.sh",
                        """
                        tries=20
                        until ask database 5432 PING | grep -q PONG; do
                            [ $((tries -= 1)) -gt 0 ] || { echo 'the database does not answer'; exit 1; }
                            sleep 0.5
                        done
                        mkdir -p /data/library
                        exec httpd -f -p 2283 -h /srv
                        """
                    ),
                    page(
                        "srv/cgi-bin/upload",
                        """
                        head -c "$CONTENT_LENGTH" > "/data/library/$QUERY_STRING"
                        shown=$(get immich-machine-learning 3003 /cgi-bin/predict)
                        ask database 5432 "SET $QUERY_STRING $shown" > /dev/null
                        ask redis 6379 "RPUSH thumbnails $QUERY_STRING" > /dev/null
                        """
                    ),
                    page(
                        "srv/cgi-bin/photo",
                        """
                        echo "$(ask database 5432 "GET $QUERY_STRING" | sed -n 2p): $(cat "/data/library/$QUERY_STRING")"
                        """
                    ),
                ]
            ]
        )
        builder.entrypoint = ["sh", "-c"]
        builder.command = ["start.sh"]
        return builder
    }

    static func immichMachineLearning() async throws -> ImageBuilder {
        let predict = page("srv/cgi-bin/predict", "echo cat > /cache/model; cat /cache/model")
        var builder = try await ImageBuilder.busybox(further: [[predict]])
        builder.command = ["httpd", "-f", "-p", "3003", "-h", "/srv"]
        return builder
    }

    /// A stand-in for Mastodon: a non-root user, an init process as the entrypoint, and one image for the server,
    /// worker and migration. /mastodon is a symlink to the application directory.
    static func mastodon() async throws -> ImageBuilder {
        var builder = try await ImageBuilder.busybox(
            further: [
                [
                    .init(
                        "etc/passwd",
                        .text("root:x:0:0::/root:/bin/sh\nmastodon:x:991:991::/:/bin/sh\n"),
                        mode: 0o644
                    ),
                    .init("usr/bin/tini", .copy("/usr/bin/tini-static")),
                    .init("opt/mastodon/public/system", .directory, owner: 991),
                    .init("mastodon", .link(to: "/opt/mastodon")),
                    script(
                        "usr/local/bin/bundle",
                        """
                        [ -n "$SECRET_KEY_BASE" ] || { echo 'SECRET_KEY_BASE is not set'; exit 1; }
                        case $2 in
                            rails) ask "$DB_HOST" 5432 'SET schema 1' | grep OK || { echo 'no database'; exit 1; } ;;
                            puma) exec httpd -f -p 3000 -h public ;;
                            sidekiq)
                                while :; do
                                    post=$(ask "$REDIS_HOST" 6379 'LPOP posts' | sed -n 2p)
                                    case $post in "" | +OK) sleep 0.2 ;; *) echo "$post" > "public/system/$post" ;; esac
                                done
                                ;;
                        esac
                        """
                    ),
                    .init("opt/mastodon/public/health", .text("OK\n"), mode: 0o644),
                    page(
                        "opt/mastodon/public/cgi-bin/post",
                        #"ask "$REDIS_HOST" 6379 "RPUSH posts $QUERY_STRING" > /dev/null; ask "$DB_HOST" 5432 'GET schema'"#
                    ),
                ]
            ]
        )
        builder.user = "mastodon"
        builder.workingDirectory = "/opt/mastodon"
        builder.entrypoint = ["/usr/bin/tini", "--"]
        return builder
    }

    static func mastodonStreaming() async throws -> ImageBuilder {
        let health = ImageBuilder.Entry("srv/api/v1/streaming/health", .text("OK\n"), mode: 0o644)
        let node = script("usr/local/bin/node", "exec httpd -f -p 4000 -h /srv")
        var builder = try await ImageBuilder.busybox(further: [[node, health]])
        builder.user = "991"
        return builder
    }

    /// This machine's redis with its libraries.
    private static func redis() async throws -> [ImageBuilder.Entry] { try await programs(["/usr/bin/redis-server"]) }

    /// Layer entries for binaries from this machine and their shared libraries.
    static func programs(_ programs: [String]) async throws -> [ImageBuilder.Entry] {
        let libraries = try await ChildProcess.check("ldd", programs).split(whereSeparator: \.isWhitespace)
        let paths = Set(libraries.filter { $0.hasPrefix("/") && !$0.hasSuffix(":") }.map(String.init) + programs)
        let files = try await ChildProcess.check("readlink", ["-f"] + paths.sorted()).split(separator: "\n")
        return zip(paths.sorted(), files).map { path, file in
            ImageBuilder.Entry(String(path.dropFirst()), .copy(String(file)))
        }
    }
}
