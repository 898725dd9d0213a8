import StellarCore

extension DesiredApp {
    /// The stored form: `{"created_at": …, "command": …, "images": {"docker.io/library/redis:alpine": "sha256:…"},
    /// "slots": {"example.redis.0": "node"}, "app": {…}}`, the app as in its file; with `"stopped": {"redis": 2}` where people
    /// stopped a service of two replicas; during a rollout with `"rollout": {"state":
    /// "running", "former": [{"app": {…}, "images": {…}, "slots": ["example.redis.1"]}]}`, while replicas are on their way with
    /// `"moves": {"example.redis.0": {"from": "node", "reason": "lost", "since": …}}`.
    package var encoded: [UInt8] {
        let slots = assignment.entries.map {
            JSONNode.Member($0.slot.description, JSONNode(.string($0.node)))
        }
        var members = ObjectBuilder()
        members.add("created_at", .number(String(createdAt)))
        members.add("command", .string(command))
        if !requester.isEmpty { members.add("requester", .string(requester)) }
        if isRestricted { members.add("restricted", .bool(true)) }
        members.add("images", Self.node(of: images).value)
        members.add("slots", .object(slots))
        members.add("app", AppFile.node(of: app).value)
        members.add("images_with_volumes", strings: imagesWithVolumes.sorted())
        members.add("scaled", strings: scaled.sorted())
        if !rollbackReason.isEmpty { members.add("rollback_reason", .string(rollbackReason)) }
        let stopped = stopped.sorted { $0.key < $1.key }.map {
            JSONNode.Member($0.key, JSONNode(.number("\($0.value)")))
        }
        members.add("stopped", object: JSONNode(.object(stopped)))
        if let rollout { members.add("rollout", object: Self.node(of: rollout)) }
        let moves = moves.filter { assignment[$0.key] != nil }.sorted { $0.key < $1.key }
        members.add(
            "moves",
            object: JSONNode(.object(moves.map { JSONNode.Member($0.key.description, Self.node(of: $0.value)) }))
        )
        return Array(members.node.text(indented: false).utf8)
    }

    private static func node(of move: Move) -> JSONNode {
        var members = ObjectBuilder()
        members.add("from", .string(move.from))
        members.add("reason", .string(move.reason.rawValue))
        members.add("since", .number(String(move.since)))
        if move.runsOn == .neither { members.add("stops_first", .bool(true)) }
        if move.runsOn == .target { members.add("target_only", .bool(true)) }
        if let time = move.failedSince { members.add("failed_since", .number(String(time))) }
        if !move.base.isEmpty { members.add("base", .string(move.base)) }
        if !move.driver.isEmpty { members.add("driver", .string(move.driver)) }
        members.add("tried", strings: move.tried.sorted())
        return members.node
    }

    private static func node(of images: [String: String]) -> JSONNode {
        let digests = images.sorted { $0.key < $1.key }.map { JSONNode.Member($0.key, JSONNode(.string($0.value))) }
        return JSONNode(.object(digests))
    }

    private static func node(of rollout: Rollout) -> JSONNode {
        var members = ObjectBuilder()
        members.add("state", .string(rollout.state.rawValue))
        members.add("reason", .string(rollout.reason))
        let forms = rollout.former.map { form in
            var members = ObjectBuilder()
            members.add("app", AppFile.node(of: form.app).value)
            members.add("images", node(of: form.images).value)
            members.add("slots", strings: form.slots.sorted().map(\.description))
            return members.node
        }
        members.add("former", .array(forms))
        return members.node
    }

    /// - Throws: What is wrong with the stored value.
    package init(encoded bytes: [UInt8]) throws {
        let root = try JSONReader.read(bytes, maximumSize: .max)
        guard case .object = root.value else { throw StoredValueError("expected an object") }
        guard case .number(let created) = try root.stored("created_at").value, let createdAt = Int64(created) else {
            throw StoredValueError("created_at is not a number")
        }
        guard case .object(let slots) = try root.stored("slots").value else {
            throw StoredValueError("slots is no object")
        }
        var assignment = Assignment()
        for slot in slots {
            guard let id = ContainerID(slot.name), case .string(let node) = slot.node.value else {
                throw StoredValueError("\(slot.name) is no slot")
            }
            assignment[id] = node
        }
        self.init(app: try AppFile.decode(try root.stored("app")), assignment: assignment, createdAt: createdAt)
        // Records of before have neither.
        if case .string(let command)? = try? root.stored("command").value { self.command = command }
        if case .string(let name)? = try? root.stored("requester").value { requester = name }
        isRestricted = (try? root.stored("restricted").value) == .bool(true)
        if let images = try? root.stored("images") { self.images = try Self.images(images) }
        if case .string(let reason)? = try? root.stored("rollback_reason").value { rollbackReason = reason }
        imagesWithVolumes = Self.strings(root, "images_with_volumes")
        scaled = Self.strings(root, "scaled")
        if case .object(let members)? = try? root.stored("stopped").value {
            for case (let name, .number(let count)) in members.map({ ($0.name, $0.node.value) }) {
                stopped[name] = Int(count)
            }
        }
        if let rollout = try? root.stored("rollout") { self.rollout = try Self.rollout(rollout) }
        if let moves = try? root.stored("moves") { self.moves = try Self.moves(moves) }
        countGlobalReplicas()
    }

    /// A list of strings; empty if the member is missing.
    private static func strings(_ root: JSONNode, _ name: String) -> Set<String> {
        guard case .array(let nodes)? = try? root.stored(name).value else { return [] }
        return Set(nodes.compactMap { if case .string(let text) = $0.value { text } else { nil } })
    }

    private static func moves(_ node: JSONNode) throws -> [ContainerID: Move] {
        guard case .object(let members) = node.value else { throw StoredValueError("moves is no object") }
        var moves: [ContainerID: Move] = [:]
        for member in members {
            guard let id = ContainerID(member.name), case .string(let from) = try member.node.stored("from").value,
                case .string(let word) = try member.node.stored("reason").value,
                let reason = Move.Reason(rawValue: word),
                case .number(let time) = try member.node.stored("since").value, let since = Int64(time)
            else { throw StoredValueError("\(member.name) is no move of a replica") }
            func has(_ flag: String) -> Bool { (try? member.node.stored(flag).value) == .bool(true) }
            let runsOn: Move.Nodes = has("stops_first") ? .neither : has("target_only") ? .target : .both
            moves[id] = Move(from: from, reason: reason, since: since, runsOn: runsOn)
            if case .number(let time)? = try? member.node.stored("failed_since").value {
                moves[id]?.failedSince = Int64(time)
            }
            if case .string(let base)? = try? member.node.stored("base").value { moves[id]?.base = base }
            if case .string(let driver)? = try? member.node.stored("driver").value { moves[id]?.driver = driver }
            moves[id]?.tried = strings(member.node, "tried")
        }
        return moves
    }

    private static func images(_ node: JSONNode) throws -> [String: String] {
        guard case .object(let members) = node.value else { throw StoredValueError("images is no object") }
        var images: [String: String] = [:]
        for image in members {
            guard case .string(let digest) = image.node.value, ImageReference("\(image.name)@\(digest)") != nil else {
                throw StoredValueError("\(image.name) has no digest")
            }
            images[image.name] = digest
        }
        return images
    }

    private static func rollout(_ node: JSONNode) throws -> Rollout {
        guard case .string(let word) = try node.stored("state").value, let state = Rollout.State(rawValue: word),
            case .string(let reason) = try node.stored("reason").value,
            case .array(let forms) = try node.stored("former").value, !forms.isEmpty
        else { throw StoredValueError("rollout needs a state, a reason and former forms") }
        let former = try forms.map { form in
            var slots: Set<ContainerID> = []
            if case .array(let names)? = try? form.stored("slots").value {
                for case .string(let name) in names.map(\.value) {
                    guard let id = ContainerID(name) else { throw StoredValueError("\(name) is no slot") }
                    slots.insert(id)
                }
            }
            return Rollout.Form(
                app: try AppFile.decode(try form.stored("app")),
                images: try images(try form.stored("images")),
                slots: slots
            )
        }
        return Rollout(former: former, state: state, reason: reason)
    }
}

extension JSONNode {
    /// A member of an object.
    fileprivate func stored(_ name: String) throws -> JSONNode {
        guard case .object(let members) = value, let node = members.first(where: { $0.name == name })?.node else {
            throw StoredValueError("no member \(name)")
        }
        return node
    }
}

/// A stored value that cannot be decoded.
struct StoredValueError: Error, CustomStringConvertible {
    var description: String

    init(_ description: String) {
        self.description = description
    }
}
