package import StellarCore

/// The migrations and other steps that have run on a volume's data. It is stored, copied and backed up with that data.
package struct StepLog: Sendable, Hashable, Codable {
    /// The job or the `pre_start` steps of one version of a service, or one version of the project's files in a volume.
    package struct Step: Sendable, Hashable, Codable {
        var hash: String
        /// The code that the step belongs to. In a log, it is nil until a deploy of that code has succeeded.
        var generation: Generation?
        /// nil for the project's files.
        var origin: Origin?

        /// The step that puts a seed into a volume.
        package init(seed: String) { hash = seed }

        init(hash: String, generation: Generation? = nil, origin: Origin?) {
            self.hash = hash
            self.generation = generation
            self.origin = origin
        }
    }

    /// The code that a step runs. Steps that differ only in their settings have the same origin.
    struct Origin: Sendable, Hashable, Codable {
        var service: String
        /// A hash of the image, the commands and the project's files.
        var code: String
    }

    /// Orders the code of an app from old to new. Version numbers cannot, because a rollback gives old code a new number.
    struct Generation: Sendable, Hashable, Comparable, Codable {
        /// See ``DesiredApp/createdAt``. An app that is removed and deployed again counts its versions from 1.
        var createdAt: Int64
        /// The number of the ``Release/parent``, which rollbacks and restores keep.
        var parent: Int

        static func < (left: Generation, right: Generation) -> Bool {
            (left.createdAt, left.parent) < (right.createdAt, right.parent)
        }
    }

    /// A service that has exited with status 0, and does not restart.
    private struct Completion: Sendable, Hashable, Codable {
        var specification: SpecificationHash
        /// The primary on which the service was last seen in that state.
        var claim: String
        var generation: UInt32
    }

    /// How many steps are kept besides those that were added last. That covers the history of an app with several migrations.
    private static let limit: Int = 64

    /// Oldest first.
    private var steps: [Step] = []
    /// By service.
    @OmittedIfEmpty private var completions: [String: Completion] = [:]

    package init() {}

    package func contains(_ step: Step) -> Bool { steps.contains { $0.hash == step.hash } }

    /// Whether a step must run. It need not if newer code has prepared the data, and might then fail or do harm.
    func lacks(_ step: Step) -> Bool { !contains(step) && !isAhead(of: step) }

    /// Whether newer code than the step's has prepared the data.
    func isAhead(of step: Step) -> Bool {
        guard let own = step.generation, let newest = steps.compactMap(\.generation).max() else { return false }
        return newest > own
    }

    /// Whether newer code has run a step on the data, even if its deploy then failed.
    func hasOutgrown(_ step: Step) -> Bool {
        isAhead(of: step) || steps.drop { $0.hash != step.hash }.dropFirst().contains { $0.generation == nil }
    }

    /// Whether a step has run, and newer code of the same service has run its steps since.
    func hasReplaced(_ step: Step) -> Bool {
        guard let origin = steps.first(where: { $0.hash == step.hash })?.origin else { return false }
        // Code does not become newer by running again with other settings.
        var seen: Set<Origin?> = []
        let versions: [Step] = steps.filter { $0.origin?.service == origin.service && seen.insert($0.origin).inserted }
        guard let own = versions.firstIndex(where: { $0.origin == origin }) else { return false }
        return versions.indices.contains { other in
            guard let old = versions[own].generation, let new = versions[other].generation, new != old else {
                return other > own
            }
            return new > old
        }
    }

    /// Adds steps. One that is there already keeps its generation, because it has not become newer by running again.
    package mutating func add(_ new: [Step]) {
        for step in new {
            guard let index = steps.firstIndex(where: { $0.hash == step.hash }) else {
                steps.append(step)
                continue
            }
            steps[index].generation = steps[index].generation ?? step.generation
        }
        let added: Set<String> = Set(new.map(\.hash))
        let expired: Set<Step> = Set(steps.filter { !added.contains($0.hash) }.dropLast(Self.limit))
        steps.removeAll(where: expired.contains)
    }

    /// Records that a service has completed, or with nil, that it runs again.
    package mutating func setCompletion(of service: String, to specification: SpecificationHash?, in claim: VolumeClaim)
    {
        completions[service] = specification.map {
            Completion(specification: $0, claim: claim.id, generation: claim.generation)
        }
    }

    /// Whether a service completed before the data got this claim, by a move, a promotion or a restore.
    package func hasCompleted(_ service: String, as specification: SpecificationHash, before claim: VolumeClaim) -> Bool
    {
        guard let completion = completions[service], completion.specification == specification else { return false }
        return completion.claim != claim.id || completion.generation != claim.generation
    }
}
