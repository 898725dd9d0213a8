/// An operation of a ``SimulatedHost`` that can be delayed or made to fail.
enum HostStep: Sendable {
    case waitForPendingWork, containers, container, create, relabel, createTask, startTask, stop, delete, sweep
    case registryDigest, localDigest, hasImage, pull
    case makeNamespace, attach, address, isAttached, detach, attachedIDs
    case prepareFiles, removeFiles, listFiles
    case readVolumes, writeVolume, installVolume, trashVolume, purgeVolume
    case freeze, firstPass, finalPass, receiveVolume, discardStaging, loadDump

    /// Whether a ``NumberedFault`` counts the step. Digest lookups come before the agent's work begins, and the volumes are read
    /// in the background.
    var isNumbered: Bool { self != .registryDigest && self != .localDigest && self != .readVolumes }
}

/// Fault injection settings for the steps of a ``SimulatedHost``.
struct HostFaults: Sendable {
    /// The probability that a step fails without taking effect.
    var failure = 0.0
    /// The probability that a step takes effect but still reports a failure.
    var lie = 0.0
    /// The probability that a step takes up to ``slowest``.
    var slowness = 0.0
    var slowest = Duration.seconds(8)
    /// Extra delays for some steps.
    var delays: [HostStep: Duration] = [:]
    /// The steps that always fail.
    var broken: Set<HostStep> = []
    /// Replicas that have this process argument fail every health check.
    var sickArgument: String?
    /// The probability that a process's exit event is dropped.
    var lostEvents = 0.0
    /// The probability that a health check fails.
    var sickness = 0.0
}

/// A fault at an exact step, counted from 0, so that a test can try every step of an operation in turn.
enum NumberedFault: Sendable {
    case none
    /// The step fails without taking effect.
    case before(Int)
    /// The step takes effect but still reports a failure.
    case after(Int)
    /// The step and all later ones fail. To the host, this is the same as a crash of the daemon.
    case crash(Int)
}

struct HostFault: Error, CustomStringConvertible {
    var description: String
}
