package import Logging
package import StellarAgent
package import StellarCore
package import StellarOrchestrator
package import StellarPlanning
package import StellarState
package import StellarStore
package import StellarSystem

/// The agent and the orchestrator of one node. The daemon and the simulator both use this type, with different
/// adapters.
package struct ControlPlane: Sendable {
    package let agent: Reconciler
    package let orchestrator: Orchestrator
    package let view: AppsView

    /// Creates the agent and the orchestrator without loading state or starting them.
    ///
    /// `runner` holds the adapters for containerd and the host. `logger` returns the logger for a named subsystem.
    package init(
        node: Node,
        database: Database,
        cache: LiveAppCache,
        addresses: IPAllocator,
        directory: ServiceDirectory,
        runner: SlotRunner,
        leases: Leases,
        volumes: any VolumeBackend,
        policy: PrivilegePolicy,
        cluster: any ClusterBackend,
        environment: any OrchestratorEnvironment,
        events: EventLog,
        recordsWait: Duration = Reconciler.recordsLimit,
        random: RandomSource,
        clock: HostClock,
        logger: (String) -> Logger
    ) {
        agent = Reconciler(
            node: node,
            runner: runner,
            cache: cache,
            journal: SlotJournal(database: database),
            addresses: addresses,
            directory: directory,
            cluster: cluster,
            recordsWait: recordsWait,
            leases: leases,
            volumes: VolumeKeeper(
                node: node.id,
                cache: cache,
                disk: volumes,
                nodes: environment,
                policy: policy,
                events: events,
                random: random,
                clock: clock,
                logger: logger("volumes")
            ),
            events: events,
            clock: clock,
            logger: logger("reconcile")
        )
        let context = OrchestratorContext(
            node: node,
            cache: cache,
            policy: policy,
            agent: LocalNode(reconciler: agent),
            environment: environment,
            jobs: agent.queue,
            events: events,
            random: random,
            clock: clock,
            logger: logger("apps")
        )
        orchestrator = Orchestrator(context)
        view = AppsView(reconciler: agent, nodes: context.nodes)
    }

    /// Runs the agent and the orchestrator until cancelled.
    ///
    /// - Parameter events: the container runtime's events.
    package func run(events: AsyncStream<RuntimeSignal>) async {
        async let orchestrated: Void = orchestrator.run()
        await agent.run(events: events)
        await orchestrated
    }
}
