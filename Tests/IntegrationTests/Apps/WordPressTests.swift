import StellarTestKit
import Testing

/// Deploys `Examples/wordpress` on three nodes, and uses the site as its owner would.
@Suite(
    .tags(.needsWordPress, .checksData),
    .requires(.root, .netns, .containerd, .cni, .registry, .busybox, .caddy),
    .enabled(if: WordPressImages.packages != nil, "needs STELLAR_WORDPRESS (the test runner sets it)"),
    .timeLimit(.minutes(20))
)
struct WordPressTests {
    @Test func composeFileDeploysUnchanged() async throws {
        try await StellarCluster.with(3, containerd: .each) { cluster in
            let nodes = cluster.nodes
            _ = try await cluster.push("library/wordpress", tag: "6", WordPressImages.wordpress())
            _ = try await cluster.push("library/mariadb", tag: "10.11", WordPressImages.mariadb())
            try await cluster.form()
            try await cluster.haveRoutes()
            let project = try ComposeDirectory(example: "wordpress", in: cluster)

            try await project.deploy(on: nodes[0])
            let installer = "http://blog.test:8080/wp-admin/install.php"
            try await expectPage(installer, contains: "weblog_title", on: nodes)
            let form =
                "weblog_title=Teapots&user_name=ada&admin_email=ada@example.com"
                + "&admin_password=secret&admin_password2=secret"
            let installed = try await nodes[1].request("\(installer)?step=2", "-d", form, "-m", "300")
            try #require(installed.contains("Success!"), "\(installed)")
            try await expectPage("http://blog.test:8080/", contains: "<title>Teapots", on: nodes)

            try project.insert("    x-ports: [blog.test:80/https]", after: "  wordpress:")
            try await expectValue(project.deploy(on: nodes[1])) { $0.contains("https://blog.test") }
            try await expectPage("https://blog.test/wp-login.php", contains: "Teapots", on: nodes)

            // WordPress redirects its front page to the port of the installation, until it is told the new address.
            let address = "define('WP_HOME', 'https://blog.test'); define('WP_SITEURL', WP_HOME);"
            try project.insert("      WORDPRESS_CONFIG_EXTRA: \(address)", after: "      WORDPRESS_DB_HOST: db")
            try await project.deploy(on: nodes[2])
            try await expectPage("https://blog.test/", contains: "<title>Teapots", on: nodes)
            let cookies = "\(cluster.directory)/cookies"
            let login = "log=ada&pwd=secret&redirect_to=/wp-admin/profile.php"
            let profile = try await nodes[2].request("https://blog.test/wp-login.php", "-d", login, "-c", cookies)
            try #require(profile.contains("ada@example.com"), "\(profile)")

            // Replaces both containers. The login stays valid only if both volumes are kept: the session is in the
            // database, and the key that signs the cookie is in wp-config.php.
            try project.insert("    hostname: replaced", after: "    restart: always")
            try await project.deploy(on: nodes[0])
            for service in ["wordpress.wordpress", "wordpress.db"] {
                try await expectEqual(nodes[0].sctl("exec", service, "--", "hostname"), "replaced\n")
            }
            let page = "https://blog.test/wp-admin/profile.php"
            try await expectPage(page, contains: "ada@example.com", on: nodes, cookies: cookies)
        }
    }

    /// Retries, because the file has no health checks: WordPress may be listening before the database is.
    private func expectPage(
        _ url: String,
        contains text: String,
        on nodes: [StellarCluster.Node],
        cookies: String = "/dev/null"
    ) async throws {
        for node in nodes {
            try await eventually("\(url) on \(node.name) contains \(text)", every: .seconds(1)) {
                try await node.request(url, "-b", cookies).contains(text)
            }
        }
    }
}
