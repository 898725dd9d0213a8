import FoundationEssentials
import StellarTestKit

/// Images of Debian's WordPress and MariaDB, with the variables, users, volumes and stop signals of the official images.
enum WordPressImages {
    /// The directory that `scripts/test/wordpress-packages.sh` unpacked the packages into.
    static var packages: String? { ProcessInfo.processInfo.environment["STELLAR_WORDPRESS"] }

    static func wordpress() async throws -> ImageBuilder {
        var builder = try await image(
            of: "wordpress",
            user: (name: "www-data", id: 33),
            entrypoint: wordpressEntrypoint,
            files: [
                .init("etc/apache2/apache2.conf", .text(apacheConfiguration)),
                .init("etc/php.ini", .text("extension=mysqlnd\nextension=mysqli\nextension=ctype\n")),
                .init("usr/share/wordpress/wp-config.php", .text(wordpressConfiguration)),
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
        let configuration = "[mariadbd]\ndatadir=/var/lib/mysql\nskip-name-resolve\ninnodb-log-file-size=8M\n"
        var builder = try await image(
            of: "mariadb",
            user: (name: "mysql", id: 999),
            entrypoint: mariadbEntrypoint,
            files: [
                .init("etc/my.cnf", .text(configuration), mode: 0o644),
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
        entrypoint: String,
        files: [ImageBuilder.Entry]
    ) async throws -> ImageBuilder {
        let root = "\(packages ?? "")/\(name)"
        let unpacked = try FileManager.default.contentsOfDirectory(atPath: root)
            .map { ImageBuilder.Entry($0, .copy("\(root)/\($0)")) }
        let common: [ImageBuilder.Entry] = [
            .init("etc/passwd", .text("root:x:0:0::/root:/bin/sh\n\(user.name):x:\(user.id):\(user.id)::/:/bin/sh\n")),
            .init("etc/group", .text("root:x:0:\n\(user.name):x:\(user.id):\n")),
            .init("usr/local/bin/docker-entrypoint.sh", .text(entrypoint)),
        ]
        var builder = try await ImageBuilder.busybox(further: [unpacked, common + files])
        builder.compression = .none
        builder.entrypoint = ["docker-entrypoint.sh"]
        return builder
    }

    /// Copies WordPress into an empty volume, and generates the key that signs login cookies.
    private static let wordpressEntrypoint = #"""
        #!/bin/sh -e
        if [ ! -e index.php ]; then
            cp -a /usr/share/wordpress/* .
            echo "define('SECRET_KEY', '$(head -c 32 /dev/urandom | base64)');" > /tmp/key
            sed -i '1r /tmp/key' wp-config.php
            chown -Rh www-data:www-data .
        fi
        rm -f /run/apache2.pid
        exec "$@"
        """#

    private static let wordpressConfiguration = #"""
        <?php
        foreach (['DB_HOST', 'DB_NAME', 'DB_USER', 'DB_PASSWORD'] as $name) define($name, getenv("WORDPRESS_$name"));
        if (($_SERVER['HTTP_X_FORWARDED_PROTO'] ?? '') === 'https') $_SERVER['HTTPS'] = 'on';
        eval(getenv('WORDPRESS_CONFIG_EXTRA') ?: '');
        // The lab has no internet access.
        define('WP_HTTP_BLOCK_EXTERNAL', true);
        $table_prefix = 'wp_';
        require_once ABSPATH . 'wp-settings.php';
        """#

    private static let apacheConfiguration = #"""
        ServerRoot /usr/lib/apache2
        LoadModule mpm_prefork_module modules/mod_mpm_prefork.so
        LoadModule authz_core_module modules/mod_authz_core.so
        LoadModule dir_module modules/mod_dir.so
        LoadModule php_module modules/libphp.so
        PHPIniDir /etc
        ServerName localhost
        Listen 80
        User www-data
        Group www-data
        PidFile /run/apache2.pid
        ErrorLog /dev/stderr
        DocumentRoot /var/www/html
        DirectoryIndex index.php
        <FilesMatch \.php$>
            SetHandler application/x-httpd-php
        </FilesMatch>
        """#

    /// Creates the database and its user in an empty volume. The root user can only log in through the socket.
    private static let mariadbEntrypoint = #"""
        #!/bin/sh -e
        case $1 in -*) set -- mariadbd "$@" ;; esac
        [ "$1" = mariadbd ] || exec "$@"
        if [ ! -d /var/lib/mysql/mysql ]; then
            [ -n "$MARIADB_ROOT_PASSWORD$MARIADB_RANDOM_ROOT_PASSWORD" ] || { echo 'No root password is set'; exit 1; }
            chown mysql:mysql /var/lib/mysql
            mariadb-install-db --user=mysql --skip-test-db --force
            mariadbd --user=mysql --bootstrap << END
        FLUSH PRIVILEGES;
        CREATE DATABASE $MARIADB_DATABASE;
        GRANT ALL ON $MARIADB_DATABASE.* TO '$MARIADB_USER'@'%' IDENTIFIED BY '$MARIADB_PASSWORD';
        END
        fi
        exec "$@" --user=mysql
        """#
}
