import StellarAPI
import StellarCore
import SwiftProtobuf

/// Finds the risks of going from one spec to another.
///
/// Only the cluster can confirm some of them. That takes a round trip, so ``needsPlan`` is false unless one is possible.
struct DeployReview {
    let new: App
    /// nil if the app is new.
    let old: App?
    /// Whether the cluster has the images. Before that, it does not know the code, and refuses older code by itself.
    let hasImages: Bool

    /// Whether ``risks(given:)`` needs the cluster's plan.
    var needsPlan: Bool { mayOpenPorts || hasUncertainPrivileges || maySplitData || mayReturnToOlderSteps }

    /// Whether the review goes on if the cluster refuses the plan. A new app may need another that is about to be deployed too.
    var acceptsRefusal: Bool { old == nil && !maySplitData }

    func risks(given plan: ApplicationPlanResponse?) -> [DeployRisk] {
        var risks: [DeployRisk] = DeployRisk.publicDatabases(of: new, since: old)
        risks += DeployRisk.portsAroundProxy(of: new, since: old)
        if let plan, mayOpenPorts {
            risks += plan.firewalledPorts.map {
                DeployRisk(kind: .unguardedPort, subject: $0.name, message: $0.message)
            }
        }
        if let gained = privileges(given: plan).nonEmpty { risks.append(DeployRisk(privileges: gained, of: new.name)) }
        if let plan, maySplitData { risks += DeployPlan(plan).risks.filter { $0.kind == .splitData } }
        if let message = plan?.migrationRisk.nonEmpty, mayReturnToOlderSteps {
            risks.append(DeployRisk(kind: .migratedData, subject: new.name, message: message))
        }
        return risks
    }

    // MARK: Privileges

    /// The privileges that the app gains if its node allows no host directory.
    private var possiblePrivileges: [String] { gainedPrivileges { _ in [] } }

    /// The privileges that the app gains even if its node allows all of its host directories.
    private var certainPrivileges: [String] { gainedPrivileges { $0.mounts.map(\.source) } }

    private func gainedPrivileges(allowedMounts: (Service) -> [String]) -> [String] {
        new.newPrivileges(since: old ?? App(name: new.name, services: [])) {
            $0.privileges(allowedMounts: allowedMounts($0))
        }
    }

    /// Only the node knows which host directories it allows, and which ports are its own.
    private var hasUncertainPrivileges: Bool {
        guard let old else { return possiblePrivileges != certainPrivileges }
        return !possiblePrivileges.isEmpty || new.services.flatMap(\.ports) != old.services.flatMap(\.ports)
    }

    private func privileges(given plan: ApplicationPlanResponse?) -> [String] {
        guard let plan, hasUncertainPrivileges, old != nil || plan.newPrivileges.count >= certainPrivileges.count
        else { return possiblePrivileges }
        return plan.newPrivileges
    }

    // MARK: Ports and data

    /// Whether a port may be published on a node for the first time, where it may bypass a firewall.
    private var mayOpenPorts: Bool {
        new.services.contains { service in
            guard service.ports.contains(where: { !$0.place.isLoopback }) else { return false }
            guard let before = old?.service(named: service.name) else { return true }
            return service.ports != before.ports || service.node != before.node || service.isGlobal != before.isGlobal
                || service.placementPreference != before.placementPreference
        }
    }

    private var maySplitData: Bool {
        new.services.contains { service in
            let before: Service? = old?.service(named: service.name)
            var expected: Service = service
            expected.volumes += before?.volumes.filter(\.isOfImage) ?? []
            return before?.hasSplitData != true
                && (service.mayHaveSeveralReplicas || before?.mayHaveSeveralReplicas == true)
                && !new.implicitReplicaVolumes(of: expected).isEmpty
        }
    }

    /// That takes a step with another image or command, and a volume, because only volumes record their steps.
    private var mayReturnToOlderSteps: Bool {
        guard let old, hasImages, (old.services + new.services).contains(where: { !$0.volumes.isEmpty }) else {
            return false
        }
        return !new.servicesWithOtherSteps(than: old, comparingImages: true).isEmpty
    }
}
