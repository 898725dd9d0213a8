import StellarAPI
import StellarCore

/// The state of a deploy or an image pull, built up from progress events. It does no I/O.
struct ProgressModel {
    /// In a deploy, one image on one node. In an image pull, one layer or other part of the image.
    struct Download: Equatable {
        let name: String
        var status = ""
        /// The number of bytes downloaded so far, out of `total`.
        var offset: Int64 = 0
        var total: Int64 = 0
        /// The progress of each of the image's layers, in bytes.
        fileprivate var layers: [String: (offset: Int64, total: Int64)] = [:]
        fileprivate var hasStartedUnpacking = false

        static func == (one: Download, other: Download) -> Bool {
            (one.name, one.status, one.offset, one.total) == (other.name, other.status, other.offset, other.total)
        }
    }

    /// The maximum number of replicas, and of downloads, to track, so that a faulty daemon cannot exhaust memory. Real
    /// apps have fewer replicas, and overlayfs limits an image to 127 layers.
    static let limit = 4096

    /// The most rows for one replica: each version, on the nodes before and after a move.
    private static let rowsPerReplica = 4

    /// The rows of each replica or service. The last one is the current one.
    private var history: [String: [ProgressRow]] = [:]
    var rows: [ProgressRow] { history.map { (ReplicaName($0.key), $0.value) }.sorted { $0.0 < $1.0 }.flatMap(\.1) }
    private(set) var downloads: [Download] = []

    private var downloadIndex: [String: Int] = [:]

    /// When the watch of a live release ends, as the time since the start of the command.
    var watchEnd: Duration?

    /// Whether any replica has failed, even if a rollback has since removed it.
    private(set) var hasFailed = false
    /// The command that shows the log of the first failed replica, job or step that printed something.
    private(set) var logCommand: String?
    /// The replicas that are waiting for their node. Each one's `message` gives the reason.
    var waiting: [ProgressRow] {
        rows.filter { ($0.state == .waiting || $0.state == .deleting) && !$0.message.isEmpty }
    }

    /// A line for each service that the command has changed, and for each replica that is still waiting.
    var outcomes: [String] {
        let done = rows.filter { $0.condition == .done && ($0.version.map { $0 == .new } ?? $0.wasBusy) }
        let services = Dictionary(grouping: done) {
            ContainerID($0.name)?.service ?? "\(Selection($0.name)?.service ?? $0.name) (pre_start)"
        }
        return services.sorted { $0.key < $1.key }.map { service, rows in
            let nodes = Set(rows.map(\.node)).filter { !$0.isEmpty }.sorted().joined(separator: ", ")
            let count = rows.count > 1 ? "\(rows.count) replicas " : ""
            return "  \(service): \(count)\(rows[0].displayState)" + (nodes.isEmpty ? "" : " on \(nodes)")
        } + waiting.map(\.line)
    }

    /// Updates the model with an event.
    ///
    /// - Parameter now: The time since the start of the command.
    /// - Returns: The lines to print in plain mode: one for each change of state, and none for byte counts.
    mutating func apply(_ event: ProgressEvent, at now: Duration = .zero) -> [String] {
        var lines: [String] = []
        if !event.layerStatus.isEmpty, let line = applyDownload(event) { lines.append(line) }
        if !event.name.isEmpty, let line = applyStatus(event, at: now) { lines.append(line) }
        if !event.log.isEmpty, ReplicaState(rawValue: event.state) == .failed {
            logCommand = logCommand ?? Self.logCommand(for: event)
        }
        lines += event.logLines
        return lines + event.notes
    }

    private static func logCommand(for event: ProgressEvent) -> String {
        // An event about a whole service comes from one of its `pre_start` steps.
        ContainerID(event.name) == nil ? "\(Remedy("jobs", "logs", event.name))" : "\(Remedy("logs", event.name))"
    }

    private mutating func applyDownload(_ event: ProgressEvent) -> String? {
        let isOfReplica = !event.name.isEmpty
        // Replicas on the same node share a download, so key it by image and node. A digest would crowd out the rest of
        // the line.
        let image = event.image.isEmpty ? "image of \(event.name)" : ImageReference.shown(event.image)
        let name = isOfReplica ? "\(image) on \(event.node)" : event.layer
        var download = downloadIndex[name].map { downloads[$0] } ?? Download(name: name)
        let before = download.status
        if isOfReplica { download.take(event) } else { download.set(event.layerStatus, event.offset, event.total) }
        if let index = downloadIndex[name] {
            downloads[index] = download
        } else {
            guard downloads.count < Self.limit else { return nil }
            downloadIndex[name] = downloads.count
            downloads.append(download)
        }
        guard before != download.status else { return nil }
        let size = download.total > 0 ? " (\(HumanSize.format(UInt64(download.total))))" : ""
        return "\(download.name): \(download.status)\(size)"
    }

    private mutating func applyStatus(_ event: ProgressEvent, at now: Duration) -> String? {
        let state = ReplicaState(rawValue: event.state)
        if state == .failed { hasFailed = true }
        guard history[event.name] != nil || history.count < Self.limit else { return nil }
        // The service's wait is over, and its replicas have their own rows.
        if state == .starting, ContainerID(event.name) == nil {
            history[event.name] = nil
            return nil
        }
        var rows = history[event.name] ?? []
        let isLeaving = state == .deleting || state == .removed
        let index = rows.lastIndex { row in
            (event.version == nil || row.version == nil || row.version == event.version)
                && (row.node == event.node || event.node.isEmpty || !isLeaving && !row.isLeaving)
        }
        let before = index.map { rows.remove(at: $0) }
        var row = before ?? ProgressRow(name: event.name)
        row.apply(event, at: now)
        // A node reports no removal if it replaces a container under the same name.
        for other in rows.indices where !isLeaving && rows[other].node == row.node {
            rows[other].apply(ProgressEvent(state: ReplicaState.removed.rawValue), at: now)
        }
        rows.insert(row, at: isLeaving ? index ?? 0 : rows.count)
        history[event.name] = rows.suffix(Self.rowsPerReplica)
        return before?.line == row.line ? nil : row.line
    }
}

extension ProgressModel.Download {
    /// The maximum number of layers to track, far more than a real image has.
    private static let maximumLayers = 1024

    fileprivate mutating func set(_ status: String, _ offset: Int64, _ total: Int64) {
        (self.status, self.offset, self.total) = (status, max(0, offset), max(self.total, total))
    }

    /// Records a layer's progress and updates the image's totals.
    fileprivate mutating func take(_ event: ProgressEvent) {
        // Show "resolving" and "resolved" as "pulling", because they pass too quickly to read.
        let status = event.layer.isEmpty && !event.layerStatus.hasPrefix("resolv") ? event.layerStatus : "pulling"
        if !event.layer.isEmpty, layers[event.layer] != nil || layers.count < Self.maximumLayers {
            let total = max(layers[event.layer]?.total ?? 0, event.total)
            layers[event.layer] = (min(max(0, event.offset), total), total)
        }
        let sum = layers.values.reduce(into: (offset: Int64(0), total: Int64(0))) { sum, layer in
            sum.offset = sum.offset.addingReportingOverflow(layer.offset).partialValue
            sum.total = sum.total.addingReportingOverflow(layer.total).partialValue
        }
        if PullState(rawValue: event.layerStatus) == .unpacking { hasStartedUnpacking = true }
        let isOnlyUnpacking = !event.layer.isEmpty && hasStartedUnpacking && sum.offset >= sum.total
        set(isOnlyUnpacking ? PullState.unpacking.rawValue : status, sum.offset, sum.total)
    }
}
