/// A service's mount of a volume, which is a directory on one node that outlives containers.
///
/// Replicas run on the node that has their volumes.
public struct Volume: Sendable, Hashable {
    /// Whether a volume is shared by the app or belongs to one replica.
    public enum Scope: String, Sendable, Hashable, CaseIterable {
        /// The volume is shared by every replica in the app that mounts this name. These replicas all run on one node.
        case app
        /// Each replica has its own volume.
        case replica
    }

    /// The volume's name: a DNS label (see ``Name``). Volumes declared by an image start with `_`, as in
    /// `_var_lib_mysql`.
    public var name: String
    /// The absolute path in the container.
    public var destination: String
    /// Whether the container can only read the volume.
    public var readOnly: Bool
    /// The directory in the volume to mount, such as `mysql/data`. Empty mounts the whole volume.
    public var subpath: String
    /// The volume's scope. `nil` means ``Scope/app``, but fails validation if several replicas of the service would
    /// write to the volume.
    public var scope: Scope?
    /// The directory in the project whose files each deploy merges into the volume, such as `./config`, or empty for none.
    ///
    /// If ``subpath`` is set, this is a single file, and ``subpath`` is its name in the volume.
    public var source = ""
    /// The version of ``source``, as `sha256:` and 64 hexadecimal digits. The client sets it when it uploads the files.
    public var seed = ""
    /// Whether the volume must exist before the deploy, so that the service never starts on an empty one by mistake.
    public var isExternal = false
    /// Whether a new volume starts with the image's files at ``destination``. One with a source or a subpath never does.
    public var copiesImage = true

    /// Creates a volume mount. ``App/validate()`` checks its values.
    public init(name: String, destination: String, readOnly: Bool = false, subpath: String = "", scope: Scope? = nil) {
        self.name = name
        self.destination = destination
        self.readOnly = readOnly
        self.subpath = subpath
        self.scope = scope
    }

    /// Whether the volume comes from the image's `VOLUME` instruction instead of the app file.
    public var isOfImage: Bool { name.hasPrefix("_") }

    /// Whether two replicas of one service may have this mount at the same time.
    package var isShareable: Bool { scope == .app || scope == nil && readOnly }

    package var isFile: Bool { !source.isEmpty && !subpath.isEmpty }

    /// Returns the ID of the volume that the given replica mounts.
    public func id(for replica: ContainerID) -> VolumeID {
        scope == .replica ? VolumeID(replica: replica, name: name) : VolumeID(app: replica.app, name: name)
    }
}

/// Whether deploys send the files of a writable project directory that Git does not track. The cluster remembers the choice.
public enum UntrackedFiles: String, Sendable, CaseIterable {
    /// They are local data, such as a development database.
    case never
    /// They are initial data. This deploy sends them, and later ones do not.
    case once
    /// They are build output or configuration.
    case always
}

/// Says what happens to a file that a container has changed, when a seed that also changes it is merged into the volume.
package enum SeedMergePolicy: Sendable {
    /// Fail, unless the user chose a version when the seed was uploaded.
    case deploy
    /// Put the earlier version back if the failed deploy had replaced it.
    case undo
    /// Keep the container's version.
    case keep
}

/// The settings for standby copies of a service's volumes on other nodes.
public struct StandbyPolicy: Sendable, Hashable {
    /// The number of other nodes that keep a copy, from 1 to ``maximumCopies``.
    public var copies: Int
    /// The interval between updates of a copy, from 10 seconds to 7 days.
    public var every: Duration
    /// How long the primary's node waits for another node after a reboot, from 10 seconds to 7 days. It then uses the volume
    /// without knowing whether a copy was promoted. If `nil`, it keeps waiting.
    public var startAloneAfter: Duration?

    /// The maximum value of ``copies``.
    public static let maximumCopies = 10

    /// Creates a standby policy. The default is one copy, updated every 5 minutes.
    public init(copies: Int = 1, every: Duration = .seconds(300), startAloneAfter: Duration? = nil) {
        self.copies = copies
        self.every = every
        self.startAloneAfter = startAloneAfter
    }
}

/// The full name of a volume: `APP.VOLUME`, or `APP.SERVICE.REPLICA.VOLUME` if it belongs to one replica.
public struct VolumeID: Sendable, Hashable, LosslessStringConvertible {
    /// The name of the app that owns the volume.
    public let app: String
    /// The replica that owns the volume, or `nil` if the volume is shared within the app.
    public let replica: ContainerID?
    /// The volume's name. See ``Volume/name``.
    public let name: String

    /// Creates the ID of a shared volume. The arguments are not validated.
    public init(app: String, name: String) {
        self.app = app
        replica = nil
        self.name = name
    }

    /// Creates the ID of a per-replica volume. The arguments are not validated.
    public init(replica: ContainerID, name: String) {
        app = replica.app
        self.replica = replica
        self.name = name
    }

    /// Parses `APP.VOLUME` or `APP.SERVICE.REPLICA.VOLUME`. Returns `nil` if the string is not a valid ID.
    public init?(_ description: String) {
        guard let dot = description.lastIndex(of: ".") else { return nil }
        let owner = String(description[..<dot])
        let name = String(description[description.index(after: dot)...])
        if let replica = ContainerID(owner), Volume.isImageName(name) || Name.problem(with: name) == nil {
            self.init(replica: replica, name: name)
        } else if Name.problem(with: owner) == nil, Name.problem(with: name) == nil {
            self.init(app: owner, name: name)
        } else {
            return nil
        }
    }

    /// The ID as a string, such as `shop.data` or `shop.db.0.data`.
    public var description: String { "\(replica?.description ?? app).\(name)" }

    /// Whether the volume comes from the image's `VOLUME` instruction instead of the app file.
    public var isOfImage: Bool { name.hasPrefix("_") }
}

extension VolumeID: Comparable {
    /// Orders by app, with shared volumes first, then by replica and name.
    public static func < (left: Self, right: Self) -> Bool {
        guard left.app == right.app else { return left.app < right.app }
        guard left.replica != right.replica else { return left.name < right.name }
        guard let first = left.replica, let second = right.replica else { return left.replica == nil }
        return first < second
    }
}

extension VolumeID: Codable {
    /// Decodes an ID from a string. Throws `DecodingError` if the string is not a valid ID.
    public init(from decoder: any Decoder) throws {
        self = try decoder.value(of: "a volume name") { Self($0) }
    }

    /// Encodes the ID as its ``description``.
    public func encode(to encoder: any Encoder) throws {
        try description.encode(to: encoder)
    }
}

// MARK: Volumes that images declare

extension Volume {
    /// The maximum number of volumes that an image may declare.
    package static let maximumPerImage = 32
    /// Keeps the full name short enough for a directory name.
    private static let maximumImageNameLength = 150

    /// The volume for a path in an image's `VOLUME` instruction. Different paths get different names.
    package init(imagePath path: String) {
        let normal = PathRule.normal(path)
        var name = ""
        for byte in normal.utf8 {
            let character = Character(UnicodeScalar(byte))
            if character == "/" {
                name += "_"
            } else if character.isASCII, character.isLetter || character.isNumber || character == "-" {
                name.append(character)
            } else {
                name += "=" + String(byte, radix: 16)
            }
        }
        if name.utf8.count > Self.maximumImageNameLength { name = "_" + fingerprint(of: normal) }
        self.init(name: name, destination: normal, scope: .replica)
    }

    static func isImageName(_ name: String) -> Bool {
        name.hasPrefix("_") && name.utf8.count <= maximumImageNameLength && Name.isWord(name, marks: "_-=")
    }
}

extension Service {
    /// Gives the service a volume for each path that its image declares, unless a mount or a named volume covers it.
    ///
    /// A job gets none. Each of its runs starts afresh, and a backup job with a database's image must not be tied to one node.
    package mutating func setImageVolumes(_ paths: [String]) {
        volumes.removeAll(where: \.isOfImage)
        guard job == nil else { return }
        let covered = (mounts.map(\.destination) + volumes.map(\.destination)).map(\.pathParts)
        let usable = paths.filter { path in
            PathRule.problem(with: path) == nil && !path.pathParts.isEmpty && !path.isKernelPath
                && !covered.contains { path.pathParts.starts(with: $0) }
        }
        volumes += Set(usable.map(PathRule.normal)).sorted().map { Volume(imagePath: $0) }
    }

    /// Whether two services of one app mount the same shared volume.
    func sharesVolume(with other: Service) -> Bool {
        volumes.contains { own in
            own.scope != .replica && other.volumes.contains { $0.name == own.name && $0.scope != .replica }
        }
    }

    /// Whether any replica, existing or not, mounts a volume of the service's app.
    package func uses(_ volume: VolumeID) -> Bool {
        guard volume.replica?.service ?? name == name else { return false }
        return volumes.contains { $0.name == volume.name && ($0.scope == .replica) == (volume.replica != nil) }
    }

    /// The volumes that one of its replicas mounts, sorted.
    package func volumeIDs(of replica: ContainerID) -> [VolumeID] { Set(volumes.map { $0.id(for: replica) }).sorted() }
}

extension App {
    /// One mount of each volume that has a ``Volume/source``.
    package var seededVolumes: [VolumeID: Volume] {
        let mounts = services.flatMap(\.volumes).filter { !$0.source.isEmpty }
        return Dictionary(mounts.map { (VolumeID(app: name, name: $0.name), $0) }) { first, _ in first }
    }

    /// Returns the services that mount a volume. The replica that owns a per-replica volume need not currently exist.
    package func services(using volume: VolumeID) -> [Service] {
        volume.app == name ? services.indices.filter { services[$0].uses(volume) }.map { services[$0] } : []
    }
}
