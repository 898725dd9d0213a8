import StellarAPI
import StellarCore

// The JSON of the results that the client puts together itself.

extension DeployPlan: ClusterResult {
    /// The plan as JSON, without its ``questions``.
    public var document: ResultDocument {
        ResultDocument(
            JSONNode(object: [
                "empty": isEmpty, "steps": steps.map(\.document), "changes": changes.map(\.document),
                "risks": risks.map(\.document), "warnings": warnings, "builds": builds, "migration_risk": migrationRisk,
            ])
        )
    }

    public init(document: ResultDocument) {
        self.init(
            isEmpty: document["empty"].isTrue,
            steps: document["steps"].results(),
            changes: document["changes"].results(),
            risks: document["risks"].results(),
            warnings: document["warnings"].strings
        )
        builds = document["builds"].strings
        migrationRisk = document["migration_risk"].string
    }

    public static func accepts(_ document: ResultDocument) -> Bool { document.has("empty", "steps") }
}

extension DeployPlan.Step: ClusterResult {
    public var document: ResultDocument {
        ResultDocument(JSONNode(object: ["name": name, "node": node, "action": action.rawValue, "note": note]))
    }

    public init(document: ResultDocument) {
        self.init(
            name: document["name"].text,
            node: document["node"].string,
            action: document["action"].word() ?? .unknown,
            note: document["note"].string
        )
    }

    public static func accepts(_ document: ResultDocument) -> Bool { document.has("name", "action") }
}

extension DeployPlan.Change: ClusterResult {
    public var document: ResultDocument {
        ResultDocument(JSONNode(object: ["name": name, "field": field, "old_value": oldValue, "new_value": newValue]))
    }

    public init(document: ResultDocument) {
        self.init(
            name: document["name"].text,
            field: document["field"].text,
            oldValue: document["old_value"].string,
            newValue: document["new_value"].string
        )
    }

    public static func accepts(_ document: ResultDocument) -> Bool { document.has("name") }
}

extension DeployPlan.Change {
    /// Whether the change is to one of a service's `files`. Its values are then that file's entry, not its content.
    public var isFile: Bool { field.hasPrefix("files[") }
}

extension DeployRisk: ClusterResult {
    public var document: ResultDocument {
        ResultDocument(JSONNode(object: ["kind": kind.rawValue, "name": subject, "message": message]))
    }

    public init(document: ResultDocument) {
        self.init(
            kind: document["kind"].word() ?? .downtime,
            subject: document["name"].text,
            message: document["message"].text
        )
    }

    public static func accepts(_ document: ResultDocument) -> Bool { Kind(rawValue: document["kind"].text) != nil }
}

extension PushResult: ClusterResult {
    public var document: ResultDocument {
        ResultDocument(
            JSONNode(object: [
                "name": name, "digest": digest, "size": totalBytes, "transferred": sentBytes, "nodes": nodes,
                "warning": warning,
            ])
        )
    }

    public init(document: ResultDocument) {
        self.init(
            name: document["name"].text,
            digest: document["digest"].text,
            nodes: document["nodes"].strings,
            totalBytes: document["size"].bytes ?? 0,
            sentBytes: document["transferred"].bytes ?? 0,
            warning: document["warning"].string
        )
    }

    public static func accepts(_ document: ResultDocument) -> Bool { document.has("name", "transferred") }
}

extension DeployResult: ClusterResult {
    public var document: ResultDocument { ResultDocument(ApplicationResult(self, error: nil)) }

    public init(document: ResultDocument) {
        let urls = document["urls"].elements.map {
            ServiceURL(service: $0["service"].text, url: $0["url"].text, status: $0["status"].int?.unlessZero)
        }
        self.init(
            app: document["name"].text,
            version: document["version"].int ?? 0,
            urls: urls,
            warnings: document["warnings"].strings
        )
    }

    /// Whether a document is of a change that has succeeded. Decode any other as ``DeployError``.
    public static func accepts(_ document: ResultDocument) -> Bool { document["outcome"].text == "succeeded" }
}

extension DeployError: ClusterResult {
    /// The error as JSON, without its ``cause``.
    public var document: ResultDocument { ResultDocument(ApplicationResult(result, error: self)) }

    /// Creates an error from its JSON. Its ``cause`` lists the failures.
    public init(document: ResultDocument) {
        let failures = document["failures"].elements.map {
            Failure(name: $0["name"].text, node: $0["node"].string, reason: $0["reason"].text)
        }
        let message = failures.map { "\($0.name): \($0.reason)" }.joined(separator: "; ")
        self.init(
            outcome: document["outcome"].word() ?? .failed,
            failures: failures,
            result: DeployResult(document: document),
            cause: StellarError(.aborted, message.nonEmpty ?? document["outcome"].text)
        )
    }

    public static func accepts(_ document: ResultDocument) -> Bool {
        Outcome(rawValue: document["outcome"].text) != nil
    }
}
