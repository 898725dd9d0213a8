package import StellarCore

package import struct StellarStore.StoreStamp

/// One version of an app: its spec with the replica counts of its file, and the digests of its images.
///
/// What an operator has scaled, stopped or removed is not part of it; see ``Override``.
package struct Release: Sendable, Hashable, Codable {
    /// Names an entry in the app's history.
    package struct ID: Sendable, Hashable, Codable, CustomStringConvertible {
        /// Counts the app's releases from 1. Concurrent commands on different nodes can use the same number.
        package var number: Int
        /// The node that ran the command.
        package var node: String

        package init(number: Int, node: String) {
            self.number = number
            self.node = node
        }

        package var description: String { "\(number)/\(node)" }
    }

    /// How a deploy that stopped has left the app.
    package struct Stop: Sendable, Hashable, Codable {
        package var failure: DeployFailure
        /// The services that did not get the version of the failed command, including new ones that never started.
        package var unchanged: Set<String>
        /// The services that must not run, because a step that they need has failed during a restore. The next deploy,
        /// rollback or restore starts them.
        @OmittedIfEmpty package var held: Set<String> = []
        /// The services that are the same in both versions.
        @OmittedIfEmpty var common: Set<String> = []
        /// Whether the data may no longer fit the release before it.
        package var mayHaveMigrated: Bool

        package init(failure: DeployFailure, unchanged: Set<String>, mayHaveMigrated: Bool) {
            self.failure = failure
            self.unchanged = unchanged
            self.mayHaveMigrated = mayHaveMigrated
        }
    }

    package var id = ID(number: 0, node: "")
    /// The release that `sctl rollback` returns to.
    package var parent: ID?
    package var app: App
    /// The digest of each image tag in ``app``, so that all nodes run the same image.
    package var images: [String: String]
    /// The services for which the file has no replica count.
    @OmittedIfEmpty package var defaultCounts: Set<String> = []
    /// By ``Override/Change/subject``: the time up to which overrides do not apply to this release.
    @OmittedIfEmpty package var overruled: [String: StoreStamp] = [:]
    /// Set if a failed deploy made this release, from its own services and those of the release before it.
    package var stop: Stop?
    /// The replicas that keep the spec of a failed deploy, because it may have migrated their volumes.
    @OmittedIfEmpty var upgradedReplicas: [ContainerID: Service] = [:]

    /// The endpoints of both versions, if a stop has mixed them. A service may rely on another one's password, so the proxy
    /// keeps their restrictions until the whole app is deployed.
    @OmittedIfEmpty package var mixedEndpoints: [App] = []
    /// Whether the proxy tells containers from other visitors of private host names and `allow` lists. A deploy of such an
    /// endpoint turns this on for good, so that an upgrade of Stellar locks no container out.
    @OmittedIfEmpty package var checksContainers = false

    package init(app: App, images: [String: String] = [:]) {
        self.app = app
        self.images = images
    }

    /// ``app`` with a digest in each image name.
    package var pinned: App { app.pinned(to: images) }

    /// ``pinned``, and the ``upgradedSpecs``.
    package var specs: [App] { [pinned] + upgradedSpecs }

    /// The services of the ``specs`` that mount a volume. It pins only their images.
    package func services(using volume: VolumeID) -> [Service] {
        app.services(using: volume).map { $0.pinned(to: images) } + upgradedSpecs.flatMap { $0.services(using: volume) }
    }

    /// An app with one service for each of the ``upgradedReplicas``.
    var upgradedSpecs: [App] { upgradedReplicas.sorted { $0.key < $1.key }.map { App(name: app.name, services: [$1]) } }

    /// This release, or its parent if a failure made it; nil if no release of the app has worked.
    package var lastWorking: ID? { stop == nil ? id : parent }

    /// See ``Stop/held``.
    package var heldServices: Set<String> { stop?.held ?? [] }

    /// The result of ``hash(of:_:)``.
    package var hash: String { Self.hash(of: app, images) }

    /// Hashes an app's spec and image digests, ignoring replica counts. For internal use only: the hash covers secrets in
    /// the environment, so clients get the keyed hash from ``RevisionIDs`` instead.
    package static func hash(of app: App, _ images: [String: String]) -> String {
        var app = app.pinned(to: images)
        for index in app.services.indices {
            app.services[index].replicas = 1
            // Records contain this hash, and version 0.6 computes it without a `max_parallel` of 1.
            if app.services[index].update.maxParallel == 1 { app.services[index].update.statedMaxParallel = nil }
        }
        return String(fingerprint(of: AppFile.node(of: app).text(indented: false)).prefix(8))
    }

    /// Whether two releases differ only in their replica counts, the values of their secrets and their site's deploy ID.
    package func hasSameCode(as other: Release) -> Bool {
        upgradedReplicas == other.upgradedReplicas && codeHash == other.codeHash
    }

    private var codeHash: String {
        var code: App = app.withoutSecretVersions
        code.labels[Site.deployLabel] = nil
        return Self.hash(of: code, images)
    }

    /// Gives the services and ``upgradedReplicas`` that use these secrets the given versions.
    package mutating func pinSecrets(to versions: [String: String]) {
        app.pinSecrets(to: versions)
        for id in upgradedReplicas.keys { upgradedReplicas[id]?.pinSecrets(to: versions) }
    }

    /// Makes the overrides up to `stamp` void for one aspect of a service.
    package mutating func overrule(_ aspect: Override.Aspect, of service: String, at stamp: StoreStamp) {
        overruled[aspect.subject(service)] = stamp
    }

    /// Takes over what another release says about a service besides its spec.
    package mutating func inherit(_ service: String, from other: Release) {
        for aspect in Override.Aspect.allCases {
            overruled[aspect.subject(service)] = other.overruled[aspect.subject(service)]
        }
        defaultCounts = defaultCounts.subtracting([service]).union(other.defaultCounts.intersection([service]))
        upgradedReplicas.merge(other.upgradedReplicas.filter { $0.key.service == service }) { own, _ in own }
    }
}

/// Why a deploy or rollback failed, and how it ends.
package struct DeployFailure: Sendable, Hashable, Codable {
    package enum Ending: String, Sendable, Hashable, Codable {
        /// The app returns to the release that it had.
        case rolledBack
        /// Each service stays on the version that it has; see ``Release/stop``.
        case stopped
    }

    package var ending: Ending
    /// The replica that failed. For a step or a URL, it is a run of the service.
    package var replica: ContainerID
    package var reason: String

    package init(_ ending: Ending, of replica: ContainerID, because reason: String) {
        self.ending = ending
        self.replica = replica
        self.reason = reason
    }
}

extension App {
    /// The app as its file describes it, before a deploy pins its secrets.
    package var withoutSecretVersions: App {
        var app = self
        for index in services.indices { app.services[index].secretVersions = [:] }
        return app
    }
}
