import FoundationEssentials
import Glibc
import Logging
import NIOPosix
import StellarAPI
import StellarCore
import StellarNet
import StellarPlatform
import StellarRPC
import StellarRPCProtobuf
import SwiftProtobuf

/// The CNI plugin that asks the daemon for a container's address. `stellar` acts as it under the name `stellar-cni-ipam`.
///
/// It runs for every container that starts or is removed, so it uses one thread and one connection.
package enum IPAMPlugin {
    /// The input size limit. A real network configuration is about 1 KB at most.
    private static let maximumInputBytes = 1 << 20
    /// The timeout for each call. It is long, so that on a busy node the caller's own limit (`CNITimeout`) decides.
    private static let deadline = Duration.seconds(120)

    private static func standardInput() throws -> [UInt8] {
        do {
            return try FileBytes.readAll(STDIN_FILENO, limit: maximumInputBytes)
        } catch {
            throw CNIPluginError("cannot read the network configuration: \(error)")
        }
    }

    private static func write(_ text: String, to descriptor: Int32) {
        _ = try? FileBytes.write(Array(text.utf8), to: descriptor)
    }

    private static func connect(_ target: IPAMPluginRequest.Target) -> RPCClient {
        let loop = MainThread.eventLoop ?? MultiThreadedEventLoopGroup.singleton.next()
        return RPCClient(address: .unix(path: target.socket), eventLoopGroup: loop, logger: quiet)
    }

    /// Logs nothing: standard output is for the result, and callers quote standard error in their own errors.
    private static let quiet = Logger(label: "stellar-cni-ipam") { _ in SwiftLogNoOpLogHandler() }

    private static func call<Q: Message, A: Message>(
        _ client: RPCClient,
        _ method: RPCMethod,
        _ request: Q
    ) async throws -> A {
        do {
            return try await client.unary(
                method,
                request,
                returning: A.self,
                options: RPCCallOptions(timeout: deadline)
            )
        } catch let error as RPCError {
            throw CNIPluginError("\(method.path): \(error)")
        }
    }

    private static func subnet(_ client: RPCClient, of node: String) async throws -> String {
        let response: NetworkGetSubnetResponse = try await call(
            client,
            StellarMethods.Network.getSubnet,
            NetworkGetSubnetRequest.with { $0.node = node }
        )
        return response.subnetCidr
    }

    private static func address(_ client: RPCClient, of target: IPAMPluginRequest.Target) async throws -> String {
        let response: NetworkGetIPResponse = try await call(
            client,
            StellarMethods.Network.getIP,
            NetworkGetIPRequest.with {
                $0.id = target.containerID
                $0.node = target.nodeID
            }
        )
        return response.ip
    }

    private static func perform(_ request: IPAMPluginRequest) async throws -> String {
        switch request {
        case .describe:
            write("CNI plugin \(IPAMPluginRequest.program): Stellar IP address management\n", to: STDERR_FILENO)
            return ""
        case .version:
            return IPAMPluginResult.versionText
        case .add(let target):
            let client = connect(target)
            let subnet = try await subnet(client, of: target.nodeID)
            guard !subnet.isEmpty else {
                return try IPAMPluginResult(version: target.version, address: "", subnet: "", nodeID: target.nodeID)
                    .text
            }
            let response: NetworkAllocateIPResponse = try await call(
                client,
                StellarMethods.Network.allocateIP,
                NetworkAllocateIPRequest.with {
                    $0.id = target.containerID
                    $0.node = target.nodeID
                }
            )
            return try IPAMPluginResult(
                version: target.version,
                address: response.ip,
                subnet: subnet,
                nodeID: target.nodeID
            ).text
        case .check(let target):
            let held = try await address(connect(target), of: target)
            guard !held.isEmpty else {
                throw CNIPluginError("container \(target.containerID) has no IP address on node \(target.nodeID)")
            }
            if let previous = target.previous, !previous.contains(where: { $0.description == held }) {
                throw CNIPluginError(
                    "container \(target.containerID) has \(held), which is not the address that ADD assigned"
                )
            }
            return ""
        case .delete(let target):
            let client = connect(target)
            let held: String
            do {
                held = try await address(client, of: target)
                // why: the plugin's text
            } catch let error as CNIPluginError where error.message.contains("NOT_FOUND") {
                return ""
            }
            guard !held.isEmpty else { return "" }
            let _: Google_Protobuf_Empty = try await call(
                client,
                StellarMethods.Network.releaseIP,
                NetworkReleaseIPRequest.with {
                    $0.id = target.containerID
                    $0.node = target.nodeID
                }
            )
            return ""
        }
    }

    /// Runs `body`, and returns the text to print and the exit status.
    private static func outcome(_ body: () async throws -> String) async -> (text: String, status: Int32) {
        do {
            return (try await body(), 0)
        } catch let failure as CNIPluginError {
            return (failure.text + "\n", 1)
        } catch {
            return (CNIPluginError("\(error)").text + "\n", 1)
        }
    }

    /// Handles the request in the environment and on standard input, and exits.
    package static func run() {
        MainThread.run {
            let (text, status) = await outcome {
                let environment = ProcessInfo.processInfo.environment
                return try await perform(IPAMPluginRequest.parse(environment: environment, input: standardInput))
            }
            write(text, to: STDOUT_FILENO)
            exit(status)
        }
    }
}
