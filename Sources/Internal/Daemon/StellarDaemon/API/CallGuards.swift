import StellarAPI
import StellarBackup
import StellarCore
import StellarOrchestrator
import StellarPeers
import StellarRPC
import StellarSystem

/// Surrounds handlers with the parts of their `MethodRule` that depend on the state of this node.
struct CallGuards: Sendable {
    let reserve: DiskReserve
    let retirement: RetirementWatch?
    let warnIfInMinority: @Sendable (RPCServerCall) async -> Void

    func guarding(_ service: RPCService) -> RPCService {
        let handlers: [RPCMethodHandler] = service.methods.map { handler in
            let rule: MethodRule = .of(RPCMethod(service.name, handler.name))
            return handler.wrapped { call, body in try await run(call, under: rule, body) }
        }
        return RPCService(name: service.name, methods: handlers, authorizer: service.authorizer)
    }

    private func run(_ call: RPCServerCall, under rule: MethodRule, _ body: () async throws -> Void) async throws {
        if rule.flags.contains(.warnsInMinority) { await warnIfInMinority(call) }
        try await refuseIfRetired(call, rule.retiredAnswer)
        func handle() async throws {
            guard rule.flags.contains(.freesSpace) else { return try await body() }
            try await reserve.use(for: call, body)
        }
        guard rule.flags.contains(.bulk), !rule.flags.contains(.oftenIdle) else { return try await handle() }
        try await StreamBuffers.process.reusing(handle)
    }

    private func refuseIfRetired(_ call: RPCServerCall, _ answer: MethodRule.RetiredAnswer) async throws {
        // Another node either keeps the apps running, or relays a request that it has checked.
        guard let retirement, answer != .serves, !call.caller.isDaemon(metadata: call.metadata) else { return }
        try await withStatus { try await retirement.checkIsInService(beforeChange: answer == .refusesChange) }
    }
}

extension OrchestratorContext {
    func warnIfInMinority(_ call: RPCServerCall) async {
        if let warning = await minorityWarning() { call.setTrailingMetadata(RPCMetadata(warning: warning)) }
    }
}
