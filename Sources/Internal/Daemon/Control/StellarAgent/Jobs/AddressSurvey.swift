import StellarCore
import StellarPlanning
import StellarState
import StellarStore

/// Decides which public addresses visitors should be sent to, as seen from one node.
///
/// An address is added or dropped only if the cluster's state and a probe agree, because either can be wrong in a partition.
struct AddressSurvey {
    struct Member {
        var addresses: [String]
        var isSelf = false
        var isAvailable = true
        var isProxyRunning = true

        var isServing: Bool { isAvailable && isProxyRunning }
    }

    /// The nodes that have public addresses, and are neither draining nor removed.
    var members: [Member]
    /// The addresses that visitors may be using now; nil if the job has never succeeded.
    var published: Set<String>?
    var canProbeIPv6 = true
    /// The ``targets`` that answered.
    var answering: Set<String> = []

    /// The addresses to probe: the new ones, and all published ones if any of those is in doubt.
    var targets: [String] {
        let hasDoubt = members.contains { !$0.isServing && $0.addresses.contains(where: mayBePublished) }
        return members.flatMap { member in
            member.addresses.filter {
                (hasDoubt && mayBePublished($0)) || (member.isServing && published?.contains($0) != true)
            }
        }
    }

    /// The healthy addresses, sorted.
    var healthy: [String] {
        Set(members.flatMap { member in member.addresses.filter { isHealthy($0, of: member) } }).sorted()
    }

    /// Whether this node has lost more nodes than it still reaches. Probes are counted, because gossip reports the losses one
    /// at a time. A tie is not enough, so that the survivor of two nodes acts.
    var mayBeCutOff: Bool {
        let silent = members.filter { !$0.isSelf && !answers($0) }
        let lost = silent.filter { $0.isProxyRunning && published?.isDisjoint(with: $0.addresses) == false }
        return lost.contains { !$0.isAvailable } && lost.count > members.count - silent.count
    }

    private func mayBePublished(_ address: String) -> Bool { published?.contains(address) ?? true }

    private func answers(_ member: Member) -> Bool { !answering.isDisjoint(with: member.addresses) }

    private func isHealthy(_ address: String, of member: Member) -> Bool {
        // The address of a dead node is not added again, because it may belong to someone else by now.
        guard member.isServing else { return mayBePublished(address) && answers(member) }
        // A node behind NAT often cannot reach its own public address.
        if member.isSelf || answering.contains(address) || published?.contains(address) == true { return true }
        guard address.isIPv6, !canProbeIPv6 else { return false }
        return member.addresses.allSatisfy { $0.isIPv6 || isHealthy($0, of: member) }
    }
}

extension String {
    fileprivate var isIPv6: Bool { utf8.contains(UInt8(ascii: ":")) }
}

extension Reconciler {
    /// Collects the nodes' public addresses for an `@addresses` job, and probes them.
    nonisolated func surveyAddresses(for job: ContainerID) async -> AddressSurvey {
        var survey = AddressSurvey(members: [])
        guard !store.contains(node.id, in: Tables.removedNodes) else { return survey }
        let available = await volumes.nodes.nodes().availableIDs
        for name in store.machines {
            guard let addresses = store.addresses(of: name)?.public, !addresses.isEmpty,
                store.schedule(of: name) != .draining, !store.contains(name, in: Tables.removedNodes)
            else { continue }
            let member = AddressSurvey.Member(
                addresses: addresses,
                isSelf: name == node.id,
                isAvailable: available.contains(name),
                isProxyRunning: store.get(name, from: Tables.nodeProxy) == .running
            )
            survey.members.append(member)
        }
        let runs = store.jobRuns(of: job.app).filter { $0.replica == job && $0.addresses != nil }
        if let index = runs.lastIndex(where: { $0.state == .succeeded }) {
            // A later run may have taken effect before it failed.
            survey.published = Set(runs[index...].compactMap(\.addresses).joined())
        }
        // Unique local and link-local addresses start with "f" (RFC 4193, RFC 4291).
        survey.canProbeIPv6 = (store.addresses(of: node.id)?.local ?? []).contains { $0.isIPv6 && $0.first != "f" }
        let targets = survey.targets
        let probes = runner.probes
        survey.answering = await withTaskGroup(of: [String].self, returning: Set<String>.self) { group in
            for address in targets { group.addTask { await probes.proxyAnswers(at: address) ? [address] : [] } }
            var answering: Set<String> = []
            for await found in group { answering.formUnion(found) }
            return answering
        }
        return survey
    }
}

extension Service {
    /// The spec of an `@addresses` job, with the addresses in its environment.
    func with(publicAddresses addresses: [String]) -> Service {
        var service = self
        for (prefix, isIPv6) in [("STELLAR_PUBLIC_IPV4=", false), ("STELLAR_PUBLIC_IPV6=", true)] {
            service.process.env.removeAll { $0.hasPrefix(prefix) }
            service.process.env.append(prefix + addresses.filter { $0.isIPv6 == isIPv6 }.joined(separator: " "))
        }
        return service
    }
}
