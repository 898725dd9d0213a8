/// The place of an app that runs a project at one of several sites. The app `shop-berlin` runs `shop` at `berlin`.
///
/// Only labels record this: one on the app, and one on each of the site's nodes.
public struct Site: Sendable, Hashable {
    /// The node label whose value is the site's name.
    package static let nodeLabel = "site"
    /// The app label with ``name``.
    package static let appLabel = "stellar.site"
    /// The app label with ``deploy``.
    package static let deployLabel = "stellar.deploy"

    /// The site's name, such as `berlin`.
    public var name: String
    /// The name that the project's app would have without sites, such as `shop` or `shop-staging`.
    public var project: String
    /// The ID of the deploy that last changed the app, such as `20270105-153012`. All sites that it changed have the same.
    public var deploy: String?

    /// The app's name.
    public var app: String { "\(project)-\(name)" }

    /// Reads an app's labels. Returns nil if it is not the app of a site.
    public init?(app: String, labels: Labels) {
        guard let name = labels[Self.appLabel], !name.isEmpty, app.hasSuffix("-\(name)") else { return nil }
        self.name = name
        project = String(app.dropLast(name.count + 1))
        deploy = labels[Self.deployLabel].flatMap { Self.isDeployID($0) ? $0 : nil }
    }

    /// Whether a text has the form of ``deploy``.
    package static func isDeployID(_ text: String) -> Bool {
        text.map { $0.isASCII && $0.isNumber ? "0" : $0 }.elementsEqual("00000000-000000")
    }
}

extension App {
    /// The app's site; nil if it was not deployed to one.
    public var site: Site? { Site(app: name, labels: labels) }
}
