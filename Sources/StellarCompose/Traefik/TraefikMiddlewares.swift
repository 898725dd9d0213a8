import StellarCore

/// Translates the middlewares of one route: https://doc.traefik.io/traefik/middlewares/http/overview/.
///
/// Any middleware or option that is not known here may protect the route, so it is a ``problem``.
struct TraefikMiddlewares {
    /// Far more than a real router has. It also ends a chain that contains itself.
    private static let maximumCount = 32
    private static let headerOptions = [
        "customframeoptionsvalue": "X-Frame-Options", "custombrowserxssvalue": "X-XSS-Protection",
        "contentsecuritypolicy": "Content-Security-Policy", "referrerpolicy": "Referrer-Policy",
        "permissionspolicy": "Permissions-Policy", "featurepolicy": "Feature-Policy",
    ]
    private static let headerFlags = [
        "framedeny": ("X-Frame-Options", "DENY"), "contenttypenosniff": ("X-Content-Type-Options", "nosniff"),
        "browserxssfilter": ("X-XSS-Protection", "1; mode=block"),
    ]
    /// Options that only tune a middleware, or that are read together with another option.
    private static let minorOptions: Set = [
        "basicauth.realm", "redirectscheme.permanent", "redirectscheme.port", "stripprefix.forceslash",
        "retry.attempts", "retry.initialinterval", "buffering.memrequestbodybytes", "buffering.memresponsebodybytes",
        "buffering.retryexpression", "headers.stsincludesubdomains", "headers.stspreload", "headers.forcestsheader",
        "headers.sslhost",
    ]

    /// The endpoint's `config`.
    private(set) var config: JSONNode
    /// The names of the middlewares that can deny a request, or that are not understood.
    private(set) var protections: Set<String> = []
    private(set) var redirectsToHTTPS = false
    private(set) var problem: String?
    private let path: String

    init(_ names: [String], path: String, at router: ComposeValue, labels: TraefikLabels) {
        self.path = path
        config = router.with([:])
        // Apps behind Traefik trust this header, so a client must not be able to set it.
        setRequestHeader("X-Real-Ip", to: "{http.request.remote.host}", at: router)
        var waiting = names[...]
        for _ in 0..<Self.maximumCount {
            guard let name = waiting.popFirst() else { return }
            guard let options = labels.find(name, in: "middlewares")?.options else {
                reject(name, because: "is not defined by this project's labels, or is defined twice")
                continue
            }
            for (key, value) in options.sorted(by: { $0.key < $1.key }) where !Self.minorOptions.contains(key) {
                if key == "chain.middlewares" {
                    waiting.insert(contentsOf: value.text.traefikList, at: waiting.startIndex)
                } else if restrict(key, to: value) {
                    protections.insert(name)
                } else if !apply(key, value: value, among: options) {
                    reject(name, because: "sets \(quoted(key)), which Stellar cannot translate here")
                    break
                }
            }
            if options["basicauth.realm"] != nil, options["basicauth.users"] == nil {
                reject(name, because: "lists no users")
            }
        }
        if let name = waiting.first { reject(name, because: "is one of more than \(Self.maximumCount)") }
    }

    /// Replaces any earlier value of the header, however its name is capitalized.
    private mutating func setRequestHeader(_ name: String, to text: String, at place: ComposeValue) {
        let field = "proxy_upstream_headers"
        let others = (config[field]?.objectMembers ?? []).filter { $0.name.lowercased() != name.lowercased() }
        config[key: field] = place.with(.object(others + [JSONNode.Member(name, place.with(text))]))
    }

    private mutating func reject(_ name: String, because reason: String) {
        protections.insert(name)
        problem = problem ?? "its middleware \(quoted(name)) \(reason)"
    }

    /// Applies an option that denies requests. A second one of a kind fails, because merging two would weaken both.
    private mutating func restrict(_ key: String, to value: ComposeValue) -> Bool {
        let items = value.text.traefikList
        let field: String
        let setting: JSONNode
        switch key {
        case "basicauth.users":
            let users = items.map { user in
                let name = user.prefix { $0 != ":" }
                return JSONNode.Member(String(name), value.with(String(user.dropFirst(name.count + 1))))
            }
            field = "basic_auth"
            setting = value.with(.object(users))
        case "ipallowlist.sourcerange", "ipwhitelist.sourcerange":
            field = "allow"
            setting = value.with(.array(items.map { value.with($0) }))
        case "buffering.maxrequestbodybytes" where value.text != "0":
            field = "limits"
            setting = value.asString
        default: return false
        }
        guard !items.isEmpty, config[field].map({ $0.value == setting.value }) ?? true else { return false }
        config[key: field] = setting
        return true
    }

    /// Returns false if the option cannot be translated.
    private mutating func apply(_ key: String, value: ComposeValue, among options: [String: ComposeValue]) -> Bool {
        switch key {
        case "redirectscheme.scheme" where value.text == "https": redirectsToHTTPS = true
        case "headers.sslredirect": redirectsToHTTPS = redirectsToHTTPS || value.isTraefikTrue
        case "buffering.maxrequestbodybytes": return value.text == "0"
        case "stripprefix.prefixes":
            // Traefik strips the first prefix that matches.
            let first = value.text.traefikList.first { $0.hasPrefix(path) || path.hasPrefix($0) }
            guard let first, first != "/" else { return true }
            guard [path, path + "/"].contains(first), config["strip_path"] == nil else { return false }
            config.set("strip_path", to: value.with(.bool(true)))
            setRequestHeader("X-Forwarded-Prefix", to: first, at: value)
        case "compress": config.set("compress", to: value.with(.bool(value.flag != false)))
        // Compressing nothing is safe for the content types that the options exclude.
        case _ where key.hasPrefix("compress."): config[key: "compress"] = nil
        case _ where key.hasPrefix("headers."):
            return applyHeader(String(key.trimmingPrefix("headers.")), value: value, among: options)
        default: return false
        }
        return true
    }

    private mutating func applyHeader(_ key: String, value: ComposeValue, among options: [String: ComposeValue]) -> Bool
    {
        func set(_ name: String, to text: String, inRequest: Bool = false) -> Bool {
            if inRequest {
                setRequestHeader(name, to: text, at: value)
            } else {
                config.set("headers", to: value.with([name: value.with(text)]))
            }
            // An empty value removes the header in Traefik, and braces are a placeholder in Caddy.
            return !text.isEmpty && !text.contains("{")
        }
        if let name = Self.headerOptions[key] { return set(name, to: value.text) }
        if let (name, text) = Self.headerFlags[key] {
            return !value.isTraefikTrue || config["headers"]?[name] != nil || set(name, to: text)
        }
        let name = String(value.key.suffix(key.drop { $0 != "." }.dropFirst().count))
        switch key.prefix(while: { $0 != "." }) {
        case "customresponseheaders": return set(name, to: value.text)
        case "customrequestheaders": return set(name, to: value.text, inRequest: true)
        case "sslproxyheaders": return true
        case "stsseconds":
            let flags = ["includeSubDomains", "preload"].filter {
                options["headers.sts\($0.lowercased())"]?.isTraefikTrue == true
            }
            let text = (["max-age=\(value.text)"] + flags).joined(separator: "; ")
            return value.text == "0" || set("Strict-Transport-Security", to: text)
        default: return false
        }
    }
}
